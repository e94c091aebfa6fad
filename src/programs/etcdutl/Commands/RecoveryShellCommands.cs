using System.Net;
using Quorate.Backup.Recovery;
using Quorate.CommandLine;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Verdicts;
using Quorate.Replication.Membership;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Storage.Files;

namespace Quorate.Etcdutl.Commands;

/// <summary>
/// Composes the shell commands that turn the surviving data directories into a complete cluster again. They can be run in their
/// order without pauses, because each change of the membership waits until the cluster is ready for it. Unless the cluster has a
/// learner already, a new voter joins as a learner, and is promoted when it has caught up.
/// </summary>
/// <param name="output">
/// The data directory for the first member of a new cluster. The directories of further members are named after it.
/// </param>
internal sealed class RecoveryShellCommands(SurvivingMembers survivors, PeerUrlChanges addresses, string output)
{
    private const string EndpointsVariable = "ETCDCTL_ENDPOINTS";
    private const string Wait = "--wait=1h";

    private const string Hosts = "Run each `etcd` on the host of its member, with its other flags as before, such as "
        + "certificates and listen URLs. Only a member that keeps its data directory may keep its --wal-dir: leave it out for "
        + "the others.\nA service such as that of the Debian package reads its configuration file instead of these flags: "
        + "for it, follow docs/operations/runbooks/lost-quorum.md.";

    /// <summary>
    /// Whether the members are known to have --join, so that they need no commands. Only a member that began empty records it.
    /// </summary>
    private bool UsesJoin =>
        survivors.Reports.Any(report => new MemberMarkerFiles(LocalFileSystem.Instance, report.Path).Joined.Exists);

    /// <summary>
    /// Returns the path if nothing exists there on this host, and otherwise the first free one of "PATH-2", "PATH-3" and so on.
    /// </summary>
    public static string Unused(string path) =>
        Enumerable.Range(2, 1000).Select(number => $"{path}-{number}").Prepend(path).First(each => !Path.Exists(each));

    /// <summary>The steps for members that have a quorum: start them, and replace the others.</summary>
    /// <param name="logOf">Returns the separate WAL directory of a member; null if it has none.</param>
    public List<string> Restart(Func<DirectoryReport, string?> logOf)
    {
        if (UsesJoin)
        {
            IEnumerable<string> names = survivors.Whole.Where(IsListed).Select(report => survivors.NameOf(report.MemberId));
            return ["", $"Next: start {string.Join(", ", names)} as usual. Start any member that has lost its data, or was "
                + "removed, with --join and an empty directory."];
        }

        List<string> lines = ["", $"{Hosts} Next:"];
        foreach (DirectoryReport report in survivors.Whole)
        {
            lines.Add(IsListed(report)
                ? Start(report.LastKnown, report.Path, logOf(report) is { } log ? ["--wal-dir", log] : [])
                : $"  # never start {report.Path} again: its member was removed. Add it again, with an empty directory");
        }

        if (survivors.IsChanging)
        {
            lines.Add("Their leader decides about the change. Then see `etcdctl member list`, and replace the lost members.");
            return lines;
        }

        ILookup<bool, ClusterMember> members = survivors.Candidate.Cluster.Sorted.ToLookup(each => survivors.IsPresent(each.Id));
        if (members[false].Any())
        {
            lines.Add("If the other members will not come back, replace them:");
            lines.AddRange(UnsetEndpoints());
            lines.AddRange(members[false].Select(lost => Etcdctl(members[true], "remove", lost.HexId)));
            lines.AddRange(Add([.. members[true]], members[false]));
        }

        return lines;
    }

    /// <summary>The steps after a new cluster of one member was made: start it, and add the others.</summary>
    /// <param name="revision">A sentence that says what has become of the revision.</param>
    public List<string> Grow(bool hadSeparateLog, string revision)
    {
        ClusterMember first = addresses.Move(survivors.Best.LastKnown) with { IsLearner = false };
        List<string> lines = ["", $"{output} is a cluster of one member now; the originals are unchanged.", revision];
        if (hadSeparateLog)
        {
            lines.Add($"Start it without --wal-dir: the new log is in {output}/member/wal.");
        }

        lines.Add("Never start a member on its old directory again: it belongs to the old cluster.");
        if (UsesJoin)
        {
            string moved = addresses.IsEmpty ? "" : "\nFirst put the new addresses into --join and the members' URLs.";
            return [.. lines, "", $"Next: {DescribeJoin(first)}{moved}"];
        }

        lines.AddRange(["", $"With --join: {DescribeJoin(first)}"]);
        lines.AddRange(["", $"Without --join: {Hosts} Next:", Start(first, output, []), .. UnsetEndpoints()]);
        lines.AddRange(Add([first], survivors.Best.Cluster.Sorted.Where(member => member.Id != first.Id).Select(addresses.Move)));
        return lines;
    }

    private bool IsListed(DirectoryReport report) => survivors.AllMembers.Any(member => member.Id == report.MemberId);

    /// <summary>
    /// Empty members look for their cluster only at the URLs of --join. Those of a standby site list its replicas, but others may
    /// list only the voters.
    /// </summary>
    private string DescribeJoin(ClusterMember first) => "put that directory in the place of the old one, and start "
        + $"{survivors.NameOf(first.Id)} as usual. Start the others with empty directories."
        + (!survivors.Best.LastKnown.IsLearner ? ""
            : $"\n{survivors.NameOf(first.Id)} was a learner, and is the only voter now. The others find it only if their --join "
                + $"lists {DialableUrls.ForAdvice(first.ClientUrls, first.PeerUrls).FirstOrDefault("its client URL")}.\n"
                + "Replicas join as replicas again; `etcdctl member promote --name=NAME` makes one a voter.");

    /// <summary>
    /// Returns a command that unsets ETCDCTL_ENDPOINTS, if it is set. The steps use --endpoints, which etcdctl refuses while that
    /// variable is set.
    /// </summary>
    private static string[] UnsetEndpoints() =>
        Environment.GetEnvironmentVariable(EndpointsVariable) is null ? [] : [$"  unset {EndpointsVariable}"];

    private static string Etcdctl(IEnumerable<ClusterMember> running, params string[] words)
    {
        string endpoints = string.Join(',', running.Where(member => !member.IsLearner).SelectMany(member => member.ClientUrls));
        string[] target = endpoints.Length > 0 ? [$"--endpoints={endpoints}"] : [];
        return "  " + ShellCommandText.Format(["etcdctl", "member", .. words, Wait, .. target]);
    }

    /// <summary>
    /// Derives a member's listen URLs from its advertised ones. It can listen only on IP addresses, so "localhost" becomes
    /// 127.0.0.1, and any other host name becomes all addresses of the host.
    /// </summary>
    private static string ListenUrls(IReadOnlyList<string> advertised)
    {
        EtcdUrl[] urls = [.. advertised.Select(EtcdUrl.Parse).Select(url => url.Host == "localhost" && !url.IsUnix
            ? url with { Host = "127.0.0.1" } : url)];
        int[] named = [.. urls.Where(url => !url.IsUnix && !IPAddress.TryParse(url.Host, out _)).Select(url => url.Port)];
        return string.Join(',', urls.Select(url => url switch
        {
            { IsUnix: true } => url.Text,
            _ when named.Contains(url.Port) => $"{url.Scheme}://0.0.0.0:{url.Port}",
            _ => $"{url.Scheme}://{url.Address}",
        }).Distinct());
    }

    /// <summary>
    /// Returns the commands that add and start the members one by one. Members that were learners stay learners and come last,
    /// because a cluster allows only one learner by default, and the voters first join as learners too.
    /// </summary>
    private IEnumerable<string> Add(List<ClusterMember> running, IEnumerable<ClusterMember> members)
    {
        ClusterMember[] first = [.. running];
        bool allowsLearner = !running.Any(member => member.IsLearner);
        foreach (ClusterMember member in members.OrderBy(member => member.IsLearner)
            .ThenBy(member => member.Name, StringComparer.Ordinal))
        {
            string name = survivors.NameOf(member.Id), urls = string.Join(',', member.PeerUrls);
            if (!member.IsStarted)
            {
                yield return $"  # member {member.HexId} at {urls} never started, and is not added again";
                continue;
            }

            running.Add(member);
            string cluster = string.Join(',', running.SelectMany(each =>
                each.PeerUrls.Select(url => $"{survivors.NameOf(each.Id)}={url}")));
            string[] role = allowsLearner || member.IsLearner ? ["--learner"] : [];
            yield return Etcdctl(first, ["add", name, $"--peer-urls={urls}", .. role]);
            yield return Start(member, Unused($"{output.TrimEnd('/')}-{name}"),
                ["--initial-cluster", cluster, "--initial-cluster-state", "existing"]);
            if (allowsLearner && !member.IsLearner)
            {
                yield return Etcdctl(first, "promote", $"--name={name}");
            }
        }
    }

    private string Start(ClusterMember member, string directory, string[] more)
    {
        List<string> words = ["etcd", "--name", survivors.NameOf(member.Id), "--data-dir", directory, .. more];
        if (member.ClientUrls.Count > 0)
        {
            words.AddRange(["--listen-client-urls", ListenUrls(member.ClientUrls)]);
            words.AddRange(["--advertise-client-urls", string.Join(',', member.ClientUrls)]);
        }

        if (member.PeerUrls.Count > 0)
        {
            words.AddRange(["--listen-peer-urls", ListenUrls(member.PeerUrls)]);
            words.AddRange(["--initial-advertise-peer-urls", string.Join(',', member.PeerUrls)]);
        }

        return "  " + ShellCommandText.Format(words);
    }
}
