namespace Quorate.WebConsole;

/// <summary>
/// The kinds of users of a member's console. Each kind has its own queue for large requests (<c>LargeRequestLimiter</c>), so that
/// neither strangers, who are not logged in, nor ordinary users can keep root waiting.
/// </summary>
internal enum CallerPrivilegeLevel
{
    Strangers,
    Users,
    Root,
}
