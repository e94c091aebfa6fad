using Quorate.Protocol.Transport;
using Quorate.Protocol.Verdicts;

namespace Quorate.Client.Members;

/// <summary>A new member that is about to be started. It builds the command line for that start.</summary>
/// <param name="PeerUrl">The peer URL; empty to let a member that starts with --join choose it.</param>
/// <param name="ClientUrl">The client URL; empty to let a member that starts with --join choose it.</param>
internal sealed record MemberStartCommand(string Name, string PeerUrl, string ClientUrl = "", bool IsLearner = false)
{
    /// <summary>
    /// The voters' --max-learners; 0 if it is unknown. The new member needs the same. With a lower one, it does not join beside a
    /// replica, because it would ignore learners that a Go member has added, and keep another member list.
    /// </summary>
    public int MaxLearners { get; init; }

    private string[] LimitFlag => MaxLearners > 1 ? ["--max-learners", $"{MaxLearners}"] : [];

    /// <summary>
    /// Checks the name and the URLs that a user has typed, and creates the record. If only the peer URL is given, the client URL
    /// gets its host and the next lower port that no other member uses on that host: 2379 for 2380.
    /// </summary>
    /// <exception cref="ArgumentException">The name is empty, or a URL is invalid.</exception>
    public static MemberStartCommand Of(string name, string peerUrl, string clientUrl, IEnumerable<MemberInfo> members)
    {
        if (name.Length == 0)
        {
            throw new ArgumentException("the new member needs a name");
        }

        if (Array.Find([peerUrl, clientUrl], url => url.Length > 0 && Parse(url) is null) is { } invalid)
        {
            throw new ArgumentException($"{UrlLogin.Hide(invalid)} is not an HTTP or HTTPS URL");
        }

        if (clientUrl.Length > 0 || Parse(peerUrl) is not { } peer)
        {
            return new MemberStartCommand(name, peerUrl, clientUrl);
        }

        HashSet<int> taken = [.. members.Where(member => !member.PeerUrls.Contains(peerUrl))
            .SelectMany(member => member.PeerUrls.Concat(member.ClientUrls)).Select(Parse).OfType<Uri>()
            .Where(url => AddressOf(url) == AddressOf(peer)).Select(url => url.Port)];
        int port = peer.Port - 1;
        while (taken.Contains(port))
        {
            port--;
        }

        return new MemberStartCommand(name, peerUrl, $"{peer.Scheme}://{peer.Host}:{port}");
    }

    /// <summary>
    /// Returns the command line with --join. Such a member adds itself to the cluster unless it was added already, and derives
    /// the URLs to listen on from those that it advertises.
    /// </summary>
    public string[] JoinCommand(IEnumerable<string> urls) =>
    [
        "etcd", "--name", Name, .. Flag("--initial-advertise-peer-urls", PeerUrl), .. Flag("--advertise-client-urls", ClientUrl),
        "--join", string.Join(',', PeerUrl.Length == 0 || DialableUrls.IsLocal(PeerUrl) ? urls : DialableUrls.WithoutLocal(urls)),
        .. LimitFlag, .. IsLearner ? ["--join-as-learner"] : Array.Empty<string>(),
    ];

    /// <summary>
    /// Returns the command line for a member that was already added, using only flags that Go etcd has too. Both the peer URL and
    /// the client URL must be known.
    /// </summary>
    public string[] StartCommand(MemberAddition addition) =>
    [
        "etcd", "--name", Name, "--initial-advertise-peer-urls", PeerUrl, "--listen-peer-urls", ListenUrl(PeerUrl),
        "--advertise-client-urls", ClientUrl, "--listen-client-urls", ListenUrl(ClientUrl),
        "--initial-cluster", addition.InitialCluster(Name), "--initial-cluster-state", "existing", .. LimitFlag,
    ];

    private static string[] Flag(string name, string value) => value.Length > 0 ? [name, value] : [];

    private static Uri? Parse(string url) =>
        Uri.TryCreate(url, UriKind.Absolute, out Uri? parsed) && parsed.Scheme is "http" or "https" ? parsed : null;

    private static string AddressOf(Uri url) => url.Host == "localhost" ? "127.0.0.1" : url.Host;

    /// <summary>
    /// Returns the URL to listen on for an advertised URL. etcd accepts only IP addresses and localhost there, so any other host
    /// name is replaced by 0.0.0.0.
    /// </summary>
    private static string ListenUrl(string url) => Parse(url) is { HostNameType: UriHostNameType.Dns, IsLoopback: false } named
        ? $"{named.Scheme}://0.0.0.0:{named.Port}" : url;
}
