using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Protocol;

namespace Quorate.Etcdctl.Output;

/// <summary>Formats members, and the settings for a new one, like etcd's tools (spec 07 §8.1).</summary>
internal static class MemberOutput
{
    public static string[] Cells(Member member) =>
    [
        member.ID.ToString("x"), member.Name.Length == 0 ? "unstarted" : "started", member.Name,
        string.Join(',', member.PeerURLs), string.Join(',', member.ClientURLs), member.IsLearner ? "true" : "false",
    ];

    public static Table TableOf(IEnumerable<Member> members)
    {
        var table = new Table("ID", "Status", "Name", "Peer Addrs", "Client Addrs", "Is Learner");
        foreach (string[] cells in members.Select(Cells))
        {
            table.Add(cells);
        }

        return table;
    }

    public static void Fields(Printer printer, Member member)
    {
        printer.IdField("ID", member.ID);
        printer.QuotedField("Name", member.Name);
        foreach (string url in member.PeerURLs)
        {
            printer.QuotedField("PeerURL", url);
        }

        foreach (string url in member.ClientURLs)
        {
            printer.QuotedField("ClientURL", url);
        }

        printer.Field("IsLearner", member.IsLearner ? "true" : "false");
        printer.Line("");
    }

    /// <summary>Returns the ETCD_ environment variables with which a new member must be started, one on each line.</summary>
    public static string Settings(MemberAddition addition, string name, string peerUrls, Func<string, string> quote) => $"""
        ETCD_NAME={quote(name)}
        ETCD_INITIAL_CLUSTER={quote(addition.InitialCluster(name))}
        ETCD_INITIAL_ADVERTISE_PEER_URLS={quote(peerUrls)}
        ETCD_INITIAL_CLUSTER_STATE="existing"
        """;
}
