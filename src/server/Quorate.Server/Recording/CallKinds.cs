using Kind = Quorate.Protocol.Observing.CallRecord.Types.Kind;

namespace Quorate.Server.Recording;

/// <summary>
/// The reasons for which a call is kept among the recent calls, as a set of flags with one bit for each <see cref="Kind"/>.
/// </summary>
[Flags]
internal enum CallKinds
{
    None = 0,
    Write = 1 << Kind.Write,
    Delete = 1 << Kind.Delete,
    Admin = 1 << Kind.Admin,
    Failed = 1 << Kind.Failed,
    Slow = 1 << Kind.Slow,
    Login = 1 << Kind.Login,
}
