using Google.Protobuf;
using Quorate.Client;
using Quorate.Etcdctl.Output;
using Quorate.Protocol.Tenants;

namespace Quorate.Etcdctl.Access;

/// <summary>Identifies a limit, whatever its maximum is.</summary>
/// <param name="Subject">A prefix of keys or the name of a user, depending on the kind.</param>
internal readonly record struct LimitName(LimitKind Kind, ByteString Subject)
{
    /// <summary>The limited user; null for a prefix.</summary>
    public string? User => Kind is LimitKind.Bytes or LimitKind.Keys ? null : Subject.ToStringUtf8();

    public string SubjectKind => User is null ? "prefix" : "user";

    public string KindText => LimitOutput.NameOf((Limit.Types.Kind)Kind);
}
