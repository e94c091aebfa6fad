namespace Quorate.EndToEnd.Tests.Stress;

/// <param name="Victims">From how many of <see cref="Deployment.Services"/> the victim is drawn; 0 for the leader.</param>
/// <param name="RunAsync">Causes the fault, and returns when it has passed.</param>
internal sealed record FaultKind(string Name, int Victims, Func<Trial, Task> RunAsync)
{
    private const int Leader = 0;
    private const int Members = 3;
    private const int MembersAndProxy = 4;
    private const int Everyone = 5;

    public static readonly FaultKind[] All =
    [
        new("kill", Everyone, ProcessFaults.KillAsync),
        new("kill-leader", Leader, ProcessFaults.KillLeaderAsync),
        new("restart", Members, ProcessFaults.RestartUnderWaitersAsync),
        new("snapshot", Members, ProcessFaults.FallBehindAsync),
        new("pause", Everyone, ProcessFaults.PauseAsync),
        new("maintenance", Members, ProcessFaults.CompactAndDefragmentAsync),
        new("deletion", Members, HeapFaults.DeleteWatchedKeysAsync),
        new("connections", MembersAndProxy, HeapFaults.SurgeAsync),
        new("descriptors", Everyone, SystemFaults.WithoutDescriptorsAsync),
        new("threads", Everyone, SystemFaults.WithoutThreadsAsync),
        new("system-call", Everyone, SystemFaults.FailCallAsync),
        new("hung-disks", Members, SystemFaults.HangDisksAsync),
        new("bad-link", Everyone, LinkFaults.DegradeAsync),
        new("lagging-follower", Leader, LinkFaults.DelayFollowerAsync),
        new("cut-off", Members, LinkFaults.CutOffAsync),
        new("large-packets", Leader, LinkFaults.DropLargePacketsAsync),
        new("followers-apart", Leader, LinkFaults.SeparateFollowersAsync),
    ];

    /// <param name="names">Separated by commas; null for all kinds.</param>
    public static FaultKind[] Named(string? names) => string.IsNullOrEmpty(names) ? All
        : [.. names.Split(',').Select(name => Array.Find(All, kind => kind.Name == name)
            ?? throw new ArgumentException($"{name} is none of {string.Join(", ", All.Select(kind => kind.Name))}"))];
}
