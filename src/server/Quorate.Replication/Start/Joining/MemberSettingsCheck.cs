using Quorate.Replication.Membership;

namespace Quorate.Replication.Start.Joining;

/// <summary>
/// Checks that this member's URLs, certificate and settings would work in its cluster. It runs while the member waits for a
/// cluster, before it adds itself or takes an id, and at intervals once it has started. It does not test credentials: the calls
/// to the cluster fail if those are wrong.
/// </summary>
internal sealed class MemberSettingsCheck(JoinSettings settings, MemberOptions options, IJoinNetwork network)
{
    public const string Loopback = "other hosts cannot reach a loopback address";

    private const string DefaultClientUrl = "http://localhost:2379";

    /// <summary>Returns the first failure that is caused by a flag of this member; null if there is none.</summary>
    public static JoinWaitException? FindWrongFlag<T>(IEnumerable<EndpointResult<T>> failures)
        where T : class =>
        failures.FirstOrDefault(each => each.Error is JoinFlagException) is { Error: { } error } failure
            ? JoinWaitException.ForOperator("this member cannot use the endpoints of --join",
                $"{error.Message} (at {failure.Endpoint})", error.Advice)
            : null;

    /// <summary>
    /// Returns the first problem with this member's URLs, peer certificate or TLS flags, as an exception that the caller may
    /// throw or report; null if there is none.
    /// </summary>
    /// <param name="endpoints">Client ports of the cluster, or of its future members.</param>
    /// <param name="voters">The responses of other voters; empty if there is no cluster yet.</param>
    public JoinWaitException? FindProblem(IEnumerable<JoinEndpoint> endpoints, IReadOnlyList<RemoteCluster> voters)
    {
        // A cluster on other hosts cannot reach a peer URL on loopback. Tolerate one only if all members have such URLs, because
        // they are then on one host or use tunnels.
        if (options.PeerUrls.AreOnLoopback() && endpoints.Any(network.IsOnOtherHost)
            && !(voters is [var voter, ..] && voter.Members.All(member => member.PeerUrls.AreOnLoopback())))
        {
            return JoinWaitException.ForOperator("the peer URL of this member is local to its host",
                $"{Loopback}, and {options.Name} announces {string.Join(',', options.PeerUrls)}",
                "remove listen-peer-urls, initial-advertise-peer-urls, listen-client-urls and advertise-client-urls from its "
                + "flags or configuration file, so that it chooses them itself");
        }

        // The configuration file that came with release 0.3.0 sets this client URL, which other hosts cannot use. It is tolerated
        // if the cluster already has a member with that URL.
        if (options.ClientUrls is [DefaultClientUrl] && endpoints.Any(network.IsOnOtherHost) && voters is [var first, ..]
            && !first.Members.Any(member => member.ClientUrls.Contains(DefaultClientUrl)))
        {
            return JoinWaitException.ForOperator("the client URL of this member is local to its host",
                $"{Loopback}, and {options.Name} announces {DefaultClientUrl}",
                "remove listen-client-urls and advertise-client-urls from its flags or configuration file, or advertise "
                + "http://127.0.0.1:2379 if it is only for local clients");
        }

        if (settings.GetCertificateError?.Invoke() is { } error)
        {
            return JoinWaitException.ForOperator("the peer certificate does not match the peer URL of this member", error,
                "add that host to --peer-cert-file, or restart with a host of the certificate in --initial-advertise-peer-urls");
        }

        string? flag = ClusterWideSettings.Protections.Except(settings.WaivedProtections).FirstOrDefault(name =>
            options.ClusterWideSettings[name] == "false" && voters.Any(each => each.Settings[name] == "true")
            && !voters.Any(each => each.Settings[name] == "false"));
        return flag is null ? null : JoinWaitException.ForOperator("this member would expose the data of its cluster",
            $"the other members require certificates (--{flag}), and {options.Name} does not",
            $"give it https URLs and the same TLS flags, or set --{flag}=false if that is intended");
    }
}
