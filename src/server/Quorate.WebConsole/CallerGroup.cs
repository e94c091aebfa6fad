namespace Quorate.WebConsole;

/// <summary>
/// The kinds of users of a member's console. Each kind has its own queue of requests, so that neither users without a login nor
/// ordinary users can keep root waiting.
/// </summary>
internal enum CallerGroup
{
    Strangers,
    Users,
    Root,
}
