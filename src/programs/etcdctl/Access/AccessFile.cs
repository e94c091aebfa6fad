using Google.Protobuf;
using Quorate.Client;

namespace Quorate.Etcdctl.Access;

/// <summary>A file of users, roles and limits, with the lines of the entries that only a cluster can show to be wrong.</summary>
internal sealed class AccessFile
{
    public AccessState State { get; } = new();

    public Dictionary<string, int> UserLines { get; } = [];

    public Dictionary<(string User, string Role), int> MembershipLines { get; } = [];

    public Dictionary<(string Role, KeyRange Range), int> PermissionLines { get; } = [];

    /// <summary>The entries under "limits", also those without a maximum.</summary>
    public Dictionary<(string SubjectKind, ByteString Subject), int> LimitLines { get; } = [];

    public static InvalidDataException Mistake(int line, string problem) => new($"line {line}: {problem}");
}
