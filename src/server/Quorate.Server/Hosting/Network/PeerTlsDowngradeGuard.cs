using Quorate.Protocol.Transport;
using Quorate.Replication.Membership;
using Quorate.Server.Hosting.Settings;
using Quorate.Server.Replication;

namespace Quorate.Server.Hosting.Network;

/// <summary>
/// Refuses to start a member whose peer port would be unprotected because its TLS settings were lost. It is not enough evidence
/// that the cluster knows the member by an https URL while it listens with http: etcd allows that, for example behind a proxy
/// that terminates TLS. So the start is refused only if, in addition, the last start had a cluster secret, or the listener was
/// chosen by --join and not by the operator.
/// </summary>
/// <param name="given">The flags before any URL was chosen.</param>
internal sealed class PeerTlsDowngradeGuard(EtcdOptions given)
{
    private readonly MarkerFile _marker = given.Record.HadSecret;

    /// <param name="stored">The peer URLs under which the cluster knows this member.</param>
    /// <exception cref="BootstrapException">The member must not start.</exception>
    public void Check(IReadOnlyList<string> stored, IReadOnlyList<EtcdUrl> listeners)
    {
        if (given.Security.Secret.IsUsed || listeners.Any(url => url.IsTls) || !stored.Any(ClientEndpoint.IsHttps))
        {
            return;
        }

        string fault = $"the cluster knows this member as {string.Join(',', stored)}, but its peer port would have no TLS";
        if (_marker.Exists)
        {
            throw new BootstrapException($"{fault}. Add --cluster-secret, which it had at its last start. To turn TLS off, "
                + $"start it once with --cluster-secret-allow-http as well, or delete {_marker.Path}");
        }

        if (given.Join.IsUsed && !given.Member.ListenPeerUrls.IsSet && !given.Clustering.AdvertisePeerUrls.IsSet)
        {
            throw new BootstrapException($"{fault}. Add --cluster-secret or its peer certificate. To turn TLS off, set "
                + "--listen-peer-urls to an http URL");
        }
    }

    /// <summary>
    /// Stores in the data directory whether the member, which has just started, enforces a cluster secret. <c>Check</c> reads
    /// that at the next start.
    /// </summary>
    public void Record()
    {
        if (!given.Security.Secret.IsEnforced)
        {
            _marker.Delete();
        }
        else if (!_marker.Exists)
        {
            _marker.Write();
        }
    }
}
