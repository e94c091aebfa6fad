using Quorate.Protocol.Transport;
using Quorate.Replication.Membership;
using Quorate.Server.Hosting.Settings;

namespace Quorate.Server.Hosting.Network;

/// <summary>
/// Keeps --join from opening a peer port without TLS to the network, for a member whose clients use TLS, or one that demands
/// no certificates if the client port does. Anybody could get all data through that port, and the operator may not know of it,
/// because etcd's default is localhost.
/// </summary>
/// <param name="given">The flags before any URL was chosen.</param>
/// <param name="listeners">The peer URLs on which the member is to listen.</param>
internal sealed class PlainPeerPortGuard(EtcdOptions given, IReadOnlyList<EtcdUrl> listeners)
{
    private bool IsExposed => given.Join.IsUsed && JoinDefaultUrlChooser.ClientsUseTls(given) && !given.Security.Secret.IsUsed
        && !given.Member.ListenPeerUrls.IsSet && !given.Clustering.AdvertisePeerUrls.IsSet
        && (!listeners[0].IsTls || given.Security is { DemandsClientCertificate: true, DemandsPeerCertificate: false })
        && !LoopbackUrls.AreOnLoopback([listeners[0].Text]);

    private string Problem => $"{given.Name} uses TLS for clients, but anybody can get its data at the peer URL that --join "
        + "chooses. Add --peer-cert-file, --peer-key-file and --peer-trusted-ca-file. If a firewall protects that port, set "
        + $"--listen-peer-urls={listeners[0].Text}";

    /// <summary>Checks a member without data. One with data keeps its URL, because its cluster depends on it.</summary>
    /// <exception cref="OptionsException">The member must not start.</exception>
    public void CheckNewMember()
    {
        if (IsExposed)
        {
            throw new OptionsException(Problem);
        }
    }

    public IEnumerable<Concern> FindConcerns(ulong member) => IsExposed ? [new(ConcernKind.Unprotected, member, Problem)] : [];
}
