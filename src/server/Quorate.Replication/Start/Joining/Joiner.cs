using System.Text;
using Quorate.Diagnostics.Supervision;
using Quorate.Replication.Context;
using Quorate.Replication.Peers;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Storage.Files;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Replication.Start.Joining;

/// <summary>
/// Connects the parts of --join for one start of a member: <see cref="ClusterWait"/> if it has no data,
/// <see cref="RestartCheck"/> if it has, and the <see cref="Joining.Founder"/>, which others may ask in both cases. They use no
/// clock, disk or socket except through these arguments, so the simulator can run them.
/// </summary>
internal sealed class Joiner
{
    private readonly JoinSettings _settings;
    private readonly IJoinNetwork _network;
    private readonly IPeerTransport _transport;
    private readonly MemberLogger _log;
    private readonly RivalClusterGuard _guard;

    public Joiner(JoinSettings settings, MemberOptions options, IJoinNetwork network, IPeerTransport transport)
    {
        _settings = settings;
        _network = network;
        _transport = transport;
        _log = new MemberLogger(options.Log);
        Options = options with
        {
            JoinChecksum = Crc32C.Update(0, Encoding.UTF8.GetBytes(string.Join(',', settings.Urls))),
            InitialCluster = [],
            JoinsExisting = false,
            StaysLearner = settings.StaysLearner,
            WantedVoters = settings.Voters,
        };
        _guard = new RivalClusterGuard(settings, Options, network, transport);
        Founder = new Founder(settings, Options, network, transport, _log);
    }

    /// <summary>
    /// The member id whose data the previous start in this process has discarded, and which must not be taken again; 0 for none.
    /// </summary>
    public ulong SpentId { get; init; }

    /// <summary>
    /// After <see cref="Follow"/>, this completes when the cluster lists the member with its current peer URLs
    /// and its intended role, or when the member has ended.
    /// </summary>
    public Task Settled { get; private set; } = Task.CompletedTask;

    /// <summary>The member's settings, with those of --join in place of --initial-cluster.</summary>
    public MemberOptions Options { get; }

    public Founder Founder { get; }

    /// <summary>Whether the directory had no log when the start began. One that has appeared since may be incomplete.</summary>
    public bool BeganEmpty => _settings.EmptyDirectoryWatcher is not null;

    /// <inheritdoc cref="RivalClusterGuard.IsColdStart"/>
    public bool IsColdStart => _guard.IsColdStart;

    /// <inheritdoc cref="ClusterWait.RunAsync"/>
    public async Task<JoinResult> WaitForClusterAsync(CancellationToken cancellation)
    {
        JoinResult? result = null;
        await _network.KeepConnectionsAsync(async network => result =
            await new ClusterWait(_settings, Options, network, _transport, Founder, _log, SpentId).RunAsync(cancellation)
                .ConfigureAwait(false)).ConfigureAwait(false);
        return result!;
    }

    /// <inheritdoc cref="RestartCheck.RunAsync"/>
    public Task<Version> CheckHostsAsync(StoredState stored, bool forces, CancellationToken cancellation) =>
        new RestartCheck(_settings, Options, _network, _transport, Founder, _guard).RunAsync(stored, forces, cancellation);

    /// <summary>Must be called before the member starts.</summary>
    public void Attach(Member member) => member.WhenReplaced(() => _guard.RememberRivalsAsync(member));

    /// <summary>Begins what --join does for a member that has started.</summary>
    public void Follow(Member member)
    {
        if (member.IsLearner)
        {
            Founder.RefuseRequests("already has data, and serves clients once it has caught up");
        }

        Supervisor tasks = member.Options.Supervisor;
        Task admitted =
            IsColdStart ? tasks.RunAsync("admission", () => _guard.AdmitAsync(member), member.Ending) : Task.CompletedTask;
        Settled = _network.KeepConnectionsAsync(network =>
            new PostJoinReconciler(_settings, member, network, _transport, admitted).RunAsync());
        tasks.Run("join-checks", new JoinHostMonitor(_settings, member, _network, _transport, _guard).RunAsync, member.Ending);
    }
}
