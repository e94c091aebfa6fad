namespace Quorate.Client.Members;

/// <summary>A member that is about to be started, and the words of its command line.</summary>
/// <param name="PeerUrl">Empty to let a member that joins choose it.</param>
/// <param name="ClientUrl">The same.</param>
internal sealed record Newcomer(string Name, string PeerUrl, string ClientUrl = "", bool IsLearner = false)
{
    /// <summary>
    /// Checks what a user has typed. The client URL defaults to the next port below the peer port that no other member has on
    /// that host: 2379 for 2380.
    /// </summary>
    /// <exception cref="ArgumentException">The name is empty, or a URL is invalid.</exception>
    public static Newcomer Of(string name, string peerUrl, string clientUrl, IEnumerable<MemberInfo> members)
    {
        if (name.Length == 0)
        {
            throw new ArgumentException("the new member needs a name");
        }

        if (Array.Find([peerUrl, clientUrl], url => url.Length > 0 && Parse(url) is null) is { } invalid)
        {
            throw new ArgumentException($"{invalid} is not an HTTP or HTTPS URL");
        }

        if (clientUrl.Length > 0 || Parse(peerUrl) is not { } peer)
        {
            return new Newcomer(name, peerUrl, clientUrl);
        }

        HashSet<int> taken = [.. members.Where(member => !member.PeerUrls.Contains(peerUrl))
            .SelectMany(member => member.PeerUrls.Concat(member.ClientUrls)).Select(Parse).OfType<Uri>()
            .Where(url => AddressOf(url) == AddressOf(peer)).Select(url => url.Port)];
        int port = peer.Port - 1;
        while (taken.Contains(port))
        {
            port--;
        }

        return new Newcomer(name, peerUrl, $"{peer.Scheme}://{peer.Host}:{port}");
    }

    /// <summary>For a member that adds itself, or finds itself added. It derives the URLs to listen on.</summary>
    public string[] JoinCommand(IEnumerable<string> urls) =>
    [
        "etcd", "--name", Name, .. Flag("--initial-advertise-peer-urls", PeerUrl), .. Flag("--advertise-client-urls", ClientUrl),
        "--join", string.Join(',', urls), .. IsLearner ? ["--join-as-learner"] : Array.Empty<string>(),
    ];

    /// <summary>For a member that was added, with the flags that every etcd has. It needs both URLs.</summary>
    public string[] StartCommand(MemberAddition addition) =>
    [
        "etcd", "--name", Name, "--initial-advertise-peer-urls", PeerUrl, "--listen-peer-urls", ListenUrl(PeerUrl),
        "--advertise-client-urls", ClientUrl, "--listen-client-urls", ListenUrl(ClientUrl),
        "--initial-cluster", addition.InitialCluster(Name), "--initial-cluster-state", "existing",
    ];

    private static string[] Flag(string name, string value) => value.Length > 0 ? [name, value] : [];

    private static Uri? Parse(string url) =>
        Uri.TryCreate(url, UriKind.Absolute, out Uri? parsed) && parsed.Scheme is "http" or "https" ? parsed : null;

    private static string AddressOf(Uri url) => url.Host == "localhost" ? "127.0.0.1" : url.Host;

    /// <summary>etcd listens only on addresses and on localhost. For another name, it listens on all addresses.</summary>
    private static string ListenUrl(string url) => Parse(url) is { HostNameType: UriHostNameType.Dns, IsLoopback: false } named
        ? $"{named.Scheme}://0.0.0.0:{named.Port}" : url;
}
