using Quorate.Client;

namespace Quorate.WebConsole;

/// <summary>The user of the console's web pages, as known to the program that serves them: a member or etcdctl.</summary>
/// <param name="Client">Has the rights of that user, and no others.</param>
/// <param name="IsRootAsync">Whether the user may administer the cluster. The members still check each call.</param>
internal sealed record ConsoleCaller(EtcdClient Client, bool IsReadOnly, Func<Task<bool>> IsRootAsync)
{
    /// <summary>
    /// Selects the queue for this caller's large requests. Only a member sets it, because etcdctl has just one user.
    /// </summary>
    public CallerPrivilegeLevel Group { get; init; } = CallerPrivilegeLevel.Users;

    /// <summary>The flags with which etcdctl finds its credentials; null on a member, where the page logs in.</summary>
    public IReadOnlyList<string>? Flags { get; init; }

    /// <summary>
    /// The size in bytes of the largest request that the cluster accepts. A member sets its own limit. etcdctl does not know the
    /// limit, and keeps this default.
    /// </summary>
    public int MaxMessageBytes { get; init; } = 12 * 1024 * 1024;
}
