using Quorate.Replication;
using Quorate.Replication.Peers;
using Quorate.Replication.Running;
using Quorate.Replication.Start;
using Quorate.Replication.Start.Joining;
using Quorate.Simulation.Disks;

namespace Quorate.Simulation.Cluster;

/// <summary>
/// Starts a simulated machine with Quorate's <c>--join</c> flag, with which a member adds itself to a running cluster.
/// </summary>
internal sealed partial class Machine
{
    public const int FirstClientPort = 7000;

    private static readonly TimeSpan s_callLifetime = TimeSpan.FromSeconds(3);

    private readonly Dictionary<ulong, TimeSpan> _peerCalls = [];
    private Func<MemberOptions, IPeerTransport, MemberRunner, Joiner>? _newJoiner;
    private MountPoint? _mountPoint;

    /// <summary>Raised when the process has exited because its member was removed.</summary>
    public event Action? Left;

    /// <summary>Raised when a member has deleted its own WAL in order to join again with a new id.</summary>
    public event Action? Discarded;

    /// <summary>The URL uses an IP address, because the client library would try to resolve a host name.</summary>
    public string ClientUrl => $"http://127.0.0.1:{FirstClientPort + Number}";

    /// <summary>Whether a firewall drops the calls of peers while this machine waits to join.</summary>
    public bool IsPeerPortClosed { get; set; }

    public bool UsesJoin => _newJoiner is not null;

    /// <summary>The object that implements --join in the machine's most recently started process.</summary>
    internal Joiner? Joiner { get; private set; }

    /// <summary>
    /// The destination member ids of recent requests from peers. Only requests that arrive before this machine's member has
    /// started are recorded.
    /// </summary>
    internal IReadOnlyCollection<ulong> CalledIds =>
        [.. _peerCalls.Where(call => Now - call.Value <= s_callLifetime).Select(call => call.Key)];

    /// <summary>
    /// Stops the process and erases the disk, so that the machine can rejoin with a new member id. Unlike <see cref="Wipe"/>,
    /// this does not restart the process.
    /// </summary>
    public void LoseDisk()
    {
        Crash(CrashLoss.None);
        _cluster.Trace.Mark(Number, "loses its disk", "!");
        _disk = new SimulatedDisk(_random.Next());
        Forget();
    }

    /// <summary>
    /// Like <see cref="LoseDisk"/>, but returns a function that mounts the disk again under the running process. That function
    /// does nothing and returns false if the machine has started under a new id, or has lost another disk.
    /// </summary>
    public Func<bool> UnmountDisk()
    {
        (SimulatedDisk disk, ulong? id) = (_disk, Id);
        LoseDisk();
        SimulatedDisk empty = _disk;
        return () =>
        {
            if (Id is not null || _disk != empty || IsGone)
            {
                return false;
            }

            _cluster.Trace.Mark(Number, "mounts its disk", "!");
            (_disk, Id) = (disk, id);
            Files = IsUp ? disk.Mount() : Files;

            // An aged machine has data before its first process, and so before it has a mount point.
            _mountPoint?.Mounted = Files;
            return true;
        };
    }

    /// <param name="newJoiner">Creates the object that implements --join, each time the member starts.</param>
    internal void StartWithJoin(Func<MemberOptions, IPeerTransport, MemberRunner, Joiner> newJoiner)
    {
        _newJoiner = newJoiner;
        StartIfDown();
    }

    internal void NoticeCall(ulong id)
    {
        if (IsUp && _member is null && !IsPeerPortClosed)
        {
            _peerCalls[id] = Now;
        }
    }

    private async Task<Member> StartJoinerAsync(MemberRunner runner)
    {
        int incarnation = Incarnation;
        _peerCalls.Clear();
        _mountPoint = new MountPoint(Files);
        MemberOptions options = Options() with { Files = _mountPoint };
        Joiner joiner = Joiner = _newJoiner!(options, _transport!, runner);
        Member member = await runner.StartMemberAsync(options, _transport!, joiner, null, Identified, CancellationToken.None);
        _cluster.Begin(async () =>
        {
            try
            {
                await joiner.Settled;
            }
            catch (Exception) when (incarnation != Incarnation)
            {
                // Ignore the error: it comes from a process that has already crashed or exited.
            }
        });
        return member;
    }

    private void Forget()
    {
        if (Core is not null && !MayBeMisplaced)
        {
            _cluster.Invariants.LostDisk(Core);
        }

        (Id, Core, _member, ForcesNewCluster) = (null, null, null, false);
    }
}
