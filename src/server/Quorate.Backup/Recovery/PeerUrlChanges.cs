using Quorate.CommandLine;
using Quorate.Protocol.Transport;
using Quorate.Replication.Membership;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Server.Hosting;

namespace Quorate.Backup.Recovery;

/// <summary>The addresses to which "recover --new-peer-urls" moves members.</summary>
internal sealed class PeerUrlChanges
{
    private readonly Dictionary<ulong, IReadOnlyList<string>> _peerUrls = [];

    /// <exception cref="BackupException">
    /// The text is malformed, names an unknown member, repeats a URL, or gives up the TLS of a member.
    /// </exception>
    public PeerUrlChanges(string text, SurvivingMembers survivors)
    {
        ClusterMember[] members = [.. survivors.Best.Cluster.Sorted.Append(survivors.Best.LastKnown).DistinctBy(each => each.Id)];
        foreach ((string name, IReadOnlyList<string> urls) in Parse(text))
        {
            ClusterMember member = members.FirstOrDefault(each => survivors.NameOf(each.Id) == name)
                ?? throw BackupException.InvalidArgument($"--new-peer-urls: there is no member {GoText.Quote(name)}; the members "
                    + $"are {string.Join(", ", members.Select(each => survivors.NameOf(each.Id)))}");
            _peerUrls[member.Id] = urls;
            if (member.PeerUrls.Count > 0 && member.PeerUrls.All(url => EtcdUrl.Parse(url).IsTls)
                && urls.FirstOrDefault(url => !EtcdUrl.Parse(url).IsTls) is { } plain)
            {
                throw BackupException.InvalidArgument($"--new-peer-urls: {plain} has no TLS, but the old peer URL of {name} has, "
                    + "so the new port would be open to everybody. Give an https URL. To give up TLS, run "
                    + "`etcdctl member update` after the recovery");
            }
        }

        if (!IsEmpty && members.SelectMany(member => Move(member).PeerUrls).CountBy(url => url)
            .FirstOrDefault(pair => pair.Value > 1).Key is { } shared)
        {
            throw BackupException.InvalidArgument($"--new-peer-urls: two members would have the URL {shared}");
        }
    }

    public bool IsEmpty => _peerUrls.Count == 0;

    /// <summary>Returns a member with its new peer URLs. Client URLs on the host of an old peer URL move with it.</summary>
    public ClusterMember Move(ClusterMember member)
    {
        if (!_peerUrls.TryGetValue(member.Id, out IReadOnlyList<string>? peerUrls))
        {
            return member;
        }

        string[] oldHosts = [.. member.PeerUrls.Select(url => EtcdUrl.Parse(url).Host)];
        EtcdUrl target = EtcdUrl.Parse(peerUrls[0]);
        string Moved(EtcdUrl url) => oldHosts.Contains(url.Host) && !url.IsUnix && !target.IsUnix
            ? $"{url.Scheme}://{(url with { Host = target.Host }).Address}"
            : url.Text;

        return member with
        {
            PeerUrls = peerUrls,
            ClientUrls = [.. member.ClientUrls.Select(EtcdUrl.Parse).Select(Moved).Distinct()],
        };
    }

    private static IReadOnlyList<(string Name, IReadOnlyList<string> PeerUrls)> Parse(string text)
    {
        try
        {
            return InitialCluster.Parse(text);
        }
        catch (OptionsException error)
        {
            throw BackupException.InvalidArgument($"--new-peer-urls must have the form NAME=URL,...: {error.Message}");
        }
    }
}
