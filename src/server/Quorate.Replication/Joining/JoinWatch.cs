using Quorate.Diagnostics.Supervision;
using Quorate.Protocol;
using Quorate.Replication.Membership;
using Quorate.Server.Membership;
using Quorate.Server.Replication;
using Member = Quorate.Server.Replication.Member;

namespace Quorate.Replication.Joining;

/// <summary>
/// Repeats the checks of joining while a member runs, and changes nothing. It reports what would keep this member from returning
/// after a lost disk, and what keeps the other members behind its --join from joining now.
/// </summary>
internal sealed class JoinWatch(JoinSettings settings, Member member, IJoinNetwork network, IPeerTransport transport)
{
    private const int TicksPerRound = 30;
    private const int TicksAfterChange = 8;

    private static readonly TimeSpan s_tick = TimeSpan.FromSeconds(1);

    /// <summary>A login costs a password hash and a log entry, and every member logs a refusal.</summary>
    private static readonly TimeSpan s_loginInterval = TimeSpan.FromMinutes(10);

    private readonly MemberOptions _options = member.Options;
    private readonly ClusterFinder _finder = new(network, transport);
    private readonly string? _mark = new VersionFile(member.Options).ReadMark();
    private (ulong Revision, long Timestamp, string? Refusal)? _login;
    private bool _wasAlone;

    public async Task RunAsync()
    {
        ClusterView? seen = null;
        bool hadAuthentication = false;
        for (int ticksLeft = TicksPerRound; ; ticksLeft--)
        {
            await _options.Time.PauseAsync(_options.Time.Coalesce(s_tick), member.Ending).ConfigureAwait(false);
            if (!member.IsReady || !ReferenceEquals(seen, member.Cluster))
            {
                (seen, ticksLeft) = (member.Cluster, TicksAfterChange);
            }

            if (member.IsReady && (ticksLeft <= 0 || hadAuthentication != member.Auth.IsEnabled))
            {
                (hadAuthentication, ticksLeft) = (member.Auth.IsEnabled, TicksPerRound);
                await CheckAsync(member.Cluster).ConfigureAwait(false);
            }
        }
    }

    private async Task CheckAsync(ClusterView view)
    {
        member.Findings.Report("disk", FindReplacedDirectory());
        member.Findings.Report("version", FindRisingVersion(view), _ => member.Cluster.Version == view.Version);
        member.Findings.Report("learners", FindFullLearners(view), _ => ReferenceEquals(member.Cluster, view));
        (List<MemberListing> answers, List<Outcome<MemberListing>> failures) =
            await _finder.AskAllAsync(settings.Urls.Except(_options.ClientUrls), member.Ending).ConfigureAwait(false);

        // A load balancer on another host may lead to another member next time.
        answers.RemoveAll(each => each.MemberId == member.Id && !network.IsOnOtherHost(each.Endpoint));

        // A smaller cluster has no quorum after the loss of a disk, whatever its flags are.
        string? stranger = await FindOtherClusterAsync(answers).ConfigureAwait(false);
        string? obstacle = view.Voters.Length < 3 ? null
            : stranger ?? await FindObstacleAsync(view, answers, failures).ConfigureAwait(false);
        member.Findings.Report("stranger",
            stranger is null || obstacle is not null ? [] : [new Concern(ConcernKind.OtherCluster, 0, stranger)]);
        member.Findings.Report("rejoin", obstacle is null ? []
            : [new Concern(ConcernKind.CannotRejoin, member.Id, $"{_options.Name} cannot rejoin after a lost disk: {obstacle}")]);

        Outcome<WaitingMember>[] others = await Task.WhenAll(failures.Select(failure => Outcome<WaitingMember>
            .OfAsync(failure.Endpoint, endpoint => network.DescribeAsync(endpoint, member.Ending)))).ConfigureAwait(false);
        member.Findings.Report("waiting", others.Select(each => each.Answer).Where(each => each?.Problem is not null)
            .Select(each => new Concern(ConcernKind.JoinWaits, 0, $"{each!.Name} is waiting to join: {each.Problem}")),
            _ => member.Cluster.Voters.Length <= view.Voters.Length);
    }

    private Concern[] FindReplacedDirectory()
    {
        try
        {
            return new VersionFile(_options).ReadMark() == _mark ? []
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
                + "member can join, or rejoin after a lost disk. Raise --max-learners on all members")]
            : [];

    private Concern[] FindRisingVersion(ClusterView view) =>
        !settings.FollowsClusterVersion && view.Version is { Minor: >= 4 } version && version.Minor < _options.CompatVersion.Minor
        && view.DowngradeTarget is null
            ? [new Concern(ConcernKind.SettingsDiffer, member.Id, $"{_options.Name} has --compat-version="
                + $"{_options.CompatVersion.ToString(2)}, so the cluster leaves {version.ToString(2)} with its last older "
                + "member, after which going back needs a downgrade. Unless you are upgrading, remove that "
                + "setting and restart the member")]
            : [];

    private async Task<string?> FindOtherClusterAsync(List<MemberListing> answers)
    {
        Lineage?[] lineages = await _finder.AskLineagesAsync(answers, member.Ending).ConfigureAwait(false);
        MemberListing? stranger = answers.Where((answer, index) => answer.ClusterId != member.ClusterId
            || Lineage.Differ(lineages[index], member.Lineage)).FirstOrDefault();
        return stranger is null ? null
            : $"{stranger.Endpoint} belongs to another cluster, {stranger.ClusterId:x}. If a restore or recovery has missed "
                + "some hosts, stop the cluster that you do not want. Otherwise take that URL out of --join";
    }

    private async Task<string?> FindObstacleAsync(ClusterView view, List<MemberListing> answers,
        List<Outcome<MemberListing>> failures)
    {
        ClusterMember[] voters = [.. view.Voters.Where(each => each.Id != member.Id)];
        bool wasAlone = _wasAlone;
        _wasAlone = answers.Count == 0 && voters.All(each => transport.ActiveSince(each.Id) is not null);
        if (answers.Count == 0)
        {
            // Silence counts only if it lasts while all voters run.
            string alone = string.Join("; ", failures.Select(each => $"{each}").Prepend("its --join leads to no other voter"));
            return Preflight.FindWrongFlag(failures)?.Explanation
                ?? (wasAlone && _wasAlone ? $"{alone}. List the client URLs of the current members in --join" : null);
        }

        RemoteCluster?[] told =
            await Task.WhenAll(voters.Select(voter => _finder.AskPeerAsync(voter, member.Ending))).ConfigureAwait(false);
        JoinEndpoint endpoint = answers[0].Endpoint;
        return new Preflight(settings, _options, network).FindProblem([endpoint], [.. told.OfType<RemoteCluster>()])?.Explanation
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
            refusal = Preflight.FindWrongFlag([new Outcome<MemberListing>(endpoint, null, error)])?.Explanation;
        }
        catch (EtcdException)
        {
            return null;
        }

        _login = (revision, _options.Time.GetTimestamp(), refusal);
        return refusal;
    }
}
