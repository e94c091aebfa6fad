using System.ComponentModel;

namespace Quorate.Auth;

/// <summary>The length limit for user and role names, under the name by which released programs know it.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class AuthNames
{
    /// <summary>The maximum length, in bytes of UTF-8.</summary>
    public const int MaxSize = AuthNameLimit.MaxSize;

    /// <summary>Throws an <see cref="EtcdException"/> if the name is too long for the database.</summary>
    /// <param name="name">The name of a user or a role.</param>
    /// <param name="kind">"user" or "role", for the message.</param>
    public static void CheckSize(string name, string kind) => AuthNameLimit.CheckSize(name, kind);
}
