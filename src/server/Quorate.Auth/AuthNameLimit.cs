using System.Text;
using Grpc.Core;
using Quorate.Storage.Bolt;

namespace Quorate.Auth;

/// <summary>Limits the length of user and role names, which are keys in the database.</summary>
internal static class AuthNameLimit
{
    /// <summary>The maximum length, in bytes of UTF-8.</summary>
    public const int MaxSize = BoltWriteBucket.MaxKeySize;

    /// <summary>
    /// Throws an <see cref="EtcdException"/> if the name is too long for the database. This is checked before a request is
    /// proposed. It is checked again when an entry is applied, because another version may have proposed it: a commit that fails
    /// would stop every member, also after each restart.
    /// </summary>
    /// <param name="kind">"user" or "role", for the message.</param>
    public static void CheckSize(string name, string kind)
    {
        if (name.Length > MaxSize / 3 && Encoding.UTF8.GetByteCount(name) is > MaxSize and int size)
        {
            throw new EtcdException(StatusCode.InvalidArgument,
                $"etcdserver: {kind} name is too long ({size} bytes, at most {MaxSize})");
        }
    }
}
