using Quorate.Diagnostics.Supervision;
using Quorate.Protocol;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;
using Quorate.Replication.Start.Rules;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Replication.Start.Joining;

/// <summary>
/// Polls the hosts at the URLs of --join while a member runs, and passes their responses to the <see cref="RivalClusterGuard"/>,
/// which ends the member if another cluster has replaced its own. It also reports what would prevent this member from rejoining
/// after a lost disk, and what prevents waiting hosts from joining now.
/// </summary>
internal sealed class JoinHostMonitor(JoinSettings settings, Member member, IJoinNetwork network, IPeerTransport transport,
    RivalClusterGuard gate)
{
    private const int TicksPerRound = 30;
    private const int TicksAfterChange = 8;
    private const int TicksPerRetry = 3;

    private static readonly TimeSpan s_tick = TimeSpan.FromSeconds(1);

    /// <summary>
    /// How often the credentials for joining are tested while users and roles do not change. That is seldom, because a login
    /// costs a password hash and a log entry, and every member logs a failed one.
    /// </summary>
    private static readonly TimeSpan s_loginInterval = TimeSpan.FromMinutes(10);

    private readonly MemberOptions _options = member.Options;
    private readonly ClusterFinder _finder = new(network, transport);
    private readonly string[] _mark = member.Options.Record.Joined.Read();
    private (ulong Revision, long Timestamp, string? Refusal)? _login;
    private bool _wasAlone;

    /// <summary>
    /// The endpoints of --join that gave no member list in the last <see cref="CheckAsync"/>, for another reason than this
    /// member's flags, and that belong neither to a connected peer nor to a known spare. They are polled more often, because they
    /// may be cut off and return with the data of another cluster.
    /// </summary>
    private JoinEndpoint[] _silent = [];

    public async Task RunAsync()
    {
        ClusterView? seen = null;
        bool hadAuthentication = false;
        for (long tick = 1, due = TicksPerRound; ; tick++)
        {
            await _options.Time.PauseAsync(_options.Time.Coalesce(s_tick), member.Ending).ConfigureAwait(false);
            if (!member.IsReady || !ReferenceEquals(seen, member.Cluster))
            {
                (seen, due) = (member.Cluster, tick + TicksAfterChange);
            }

            if (member.IsReady && (tick >= due || hadAuthentication != member.Auth.IsEnabled))
            {
                (hadAuthentication, due) = (member.Auth.IsEnabled, tick + TicksPerRound);
                await CheckAsync(member.Cluster).ConfigureAwait(false);
            }
            else if (tick % TicksPerRetry == 0 && (member.LeaderId == 0 || _silent.Length > 0))
            {
                await LookAsync(member.LeaderId == 0 ? null : _silent).ConfigureAwait(false);
            }
        }
    }

    /// <param name="only">The endpoints to ask; null for all endpoints of --join except this member's own.</param>
    private async Task<(EndpointResult<HostState>[] Hosts, List<EndpointResult<MemberListing>> Failures)> LookAsync(
        JoinEndpoint[]? only)
    {
        (List<MemberListing> answers, List<EndpointResult<MemberListing>> failures) = await _finder.AskAllAsync(
            settings.Urls.Except(_options.ClientUrls), member.Ending,
            endpoint => only?.Contains(endpoint) ?? !endpoint.IsAmong(_options.ClientUrls)).ConfigureAwait(false);

        // Ignore this member's own answers, unless they came through another host. That host is a load balancer, which may lead
        // to a different member next time.
        answers.RemoveAll(each => each.MemberId == member.Id && !network.IsOnOtherHost(each.Endpoint));
        EndpointResult<HostState>[] hosts = await Task.WhenAll(answers.Select(answer => EndpointResult<HostState>
            .OfAsync(answer.Endpoint, _ => answer.AskSenderAsync(transport, member.Ending)))).ConfigureAwait(false);
        gate.Enforce(member, hosts);
        return (hosts, failures);
    }

    private async Task CheckAsync(ClusterView view)
    {
        bool IsCurrent(Concern concern) => ReferenceEquals(member.Cluster, view);

        member.Findings.Report("disk", FindReplacedDirectory());
        member.Findings.Report("version", FindRisingVersion(view), _ => member.Cluster.Version == view.Version);
        member.Findings.Report("learners", FindFullLearners(view), IsCurrent);
        (EndpointResult<HostState>[] hosts, List<EndpointResult<MemberListing>> failures) =
            await LookAsync(only: null).ConfigureAwait(false);
        string[] known = [.. member.Report.Spares.SelectMany(spare => spare.ClientUrls),
            .. view.Sorted.Where(peer => transport.ActiveSince(peer.Id) is not null).SelectMany(peer => peer.ClientUrls)];
        _silent = [.. failures.Where(each => each.Error is not JoinFlagException).Select(each => each.Endpoint)
            .Where(endpoint => !endpoint.IsAmong(known))];

        // Look for obstacles to rejoining only with three or more voters. A smaller cluster has no quorum after the loss of a
        // disk, so the member could not rejoin with any flags.
        string? stranger = FindOtherCluster(hosts);
        string? obstacle = view.Voters.Length < 3 ? null
            : stranger ?? await FindObstacleAsync(view, hosts.FirstOrDefault()?.Endpoint, failures).ConfigureAwait(false);
        member.Findings.Report("stranger",
            stranger is null || obstacle is not null ? [] : [new Concern(ConcernKind.OtherCluster, 0, stranger)], IsCurrent);
        member.Findings.Report("rejoin", obstacle is null ? []
            : [new Concern(ConcernKind.CannotRejoin, member.Id, $"{_options.Name} cannot rejoin after a lost disk: {obstacle}")]);

        EndpointResult<WaitingMember>[] others = await Task.WhenAll(failures.Select(failure => EndpointResult<WaitingMember>
            .OfAsync(failure.Endpoint, endpoint => network.DescribeAsync(endpoint, member.Ending)))).ConfigureAwait(false);
        member.Findings.Report("waiting", others.Select(each => each.Answer).Where(each => each?.Problem is not null)
            .Select(each => new Concern(ConcernKind.JoinWaits, 0, DescribeWait(each!))), IsCurrent);
    }

    /// <summary>
    /// A host without an obstacle has found no cluster, and its own advice is to initialize one. This member knows better.
    /// </summary>
    private string DescribeWait(WaitingMember host) => host.Obstacle is not null
        ? $"{host.Name} is waiting to join: {host.Problem}"
        : $"{host.Name} is waiting to join, but finds no cluster at its --join={string.Join(',', host.JoinUrls)}. Do not "
            + $"initialize another one. Check its log and its network, or add a client URL of {_options.Name} to that flag";

    private Concern[] FindReplacedDirectory()
    {
        try
        {
            return _options.Record.Joined.Read().SequenceEqual(_mark) ? []
                : [new Concern(ConcernKind.DirectoryReplaced, member.Id, $"{_options.DataDirectory} of {_options.Name} was "
                    + "deleted, or a disk was mounted over it, so the member cannot restart from it. Save a snapshot. Then, if "
                    + "the others have a quorum, stop the member, move that directory away, and start it again")];
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // A failed read, as at the limit of open files, says nothing about the directory.
            return [];
        }
    }

    private Concern[] FindFullLearners(ClusterView view) =>
        settings.StaysLearner && view.Members.Count - view.Voters.Length >= Math.Max(_options.MaxLearners, 1)
            ? [new Concern(ConcernKind.CannotRejoin, 0, "Learners with --join-as-learner use up the learner limit, so no "
                + "member can join, or rejoin after a lost disk. Raise --max-learners on all members, unless one runs etcd 3.4 "
                + "or 3.5; then remove a replica before you add a member")]
            : [];

    private Concern[] FindRisingVersion(ClusterView view) =>
        !settings.FollowsClusterVersion && view.Version is { Minor: >= 4 } version && version.Minor < _options.CompatVersion.Minor
        && view.DowngradeTarget is null
            ? [new Concern(ConcernKind.SettingsDiffer, member.Id, $"{_options.Name} has --compat-version="
                + $"{_options.CompatVersion.ToString(2)}, so the cluster leaves {version.ToString(2)} with its last older "
                + "member, after which going back needs a downgrade. Unless you are upgrading, remove that "
                + "setting and restart the member")]
            : [];

    private string? FindOtherCluster(EndpointResult<HostState>[] hosts) => hosts
        .Where(each => each.Answer!.ClusterId != member.ClusterId || Lineage.Differ(each.Answer.Lineage, member.Lineage))
        .Select(each => $"{each.Endpoint} belongs to another cluster, {each.Answer!.ClusterId:x}. If a restore or recovery has "
            + "missed some hosts, stop the cluster that you do not want. Otherwise take that URL out of --join").FirstOrDefault();

    private async Task<string?> FindObstacleAsync(ClusterView view, JoinEndpoint? endpoint,
        List<EndpointResult<MemberListing>> failures)
    {
        ClusterMember[] voters = [.. view.Voters.Where(each => each.Id != member.Id)];
        bool wasAlone = _wasAlone;
        _wasAlone = endpoint is null && voters.All(each => transport.ActiveSince(each.Id) is not null);
        if (endpoint is null)
        {
            // No endpoint of --join has answered. Report that only if it was so in two rounds in a row while all voters were
            // connected; otherwise the members there may just be down.
            string alone = string.Join("; ", failures.Select(each => $"{each}").Prepend("its --join leads to no other voter"));
            return MemberSettingsCheck.FindWrongFlag(failures)?.Explanation
                ?? (wasAlone && _wasAlone ? $"{alone}. List the client URLs of the current members in --join" : null);
        }

        RemoteCluster[] told = [.. voters.Select(voter => member.PeerReports.ResponseOf(voter.Id)).OfType<RemoteCluster>()];
        return new MemberSettingsCheck(settings, _options, network).FindProblem([endpoint], told)?.Explanation
            ?? await FindRefusalAsync(endpoint).ConfigureAwait(false);
    }

    private async Task<string?> FindRefusalAsync(JoinEndpoint endpoint)
    {
        ulong revision = member.Auth.Revision;
        if (!member.Auth.IsEnabled)
        {
            return null;
        }

        if (_login is { } last && last.Revision == revision && _options.Time.GetElapsedTime(last.Timestamp) < s_loginInterval)
        {
            return last.Refusal;
        }

        string? refusal = null;
        try
        {
            await network.CheckCredentialsAsync(endpoint, member.Ending).ConfigureAwait(false);
        }
        catch (JoinFlagException error)
        {
            refusal = MemberSettingsCheck.FindWrongFlag([new EndpointResult<MemberListing>(endpoint, null, error)])?.Explanation;
        }
        catch (EtcdException)
        {
            return null;
        }

        _login = (revision, _options.Time.GetTimestamp(), refusal);
        return refusal;
    }
}
