using System.Net;
using Quorate.Diagnostics.Logging;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Transport.Tls;
using Quorate.Replication.Membership;
using Quorate.Replication.Start.Joining;
using Quorate.Server.Hosting.Joining;
using Quorate.Server.Hosting.Settings;

namespace Quorate.Server.Hosting.Network;

/// <summary>
/// Puts this host's name from --join into the peer URL, in place of the address that <see cref="JoinDefaultUrlChooser"/> has
/// chosen. The cluster stores that URL, so with names its members find each other after all hosts have got new addresses.
/// </summary>
/// <remarks>
/// Client URLs keep the address. A member publishes them anew at each start, and its clients may be unable to resolve the name.
/// </remarks>
internal sealed class PeerHostChoice : IPeerHostChoice
{
    private readonly EtcdOptions _options;
    private readonly EtcdUrl _url;
    private readonly IPEndPoint _place;
    private readonly AdvertisedHosts _chosen;
    private readonly EtcdLog _log;

    /// <summary>The advertised name; null for the address.</summary>
    private string? _name;

    /// <summary>The name of an earlier start, with its address then, while DNS has not followed this host to a new one.</summary>
    private (IPEndPoint Listener, string Name)[] _suspended = [];
    private bool _followsCluster;
    private bool _isLoopbackHere;

    private PeerHostChoice(EtcdOptions options, EtcdUrl url, AdvertisedHosts chosen, EtcdLog log) =>
        (_options, _url, _place, _chosen, _log) = (options, url, new IPEndPoint(chosen.Address!, url.Port), chosen, log);

    /// <inheritdoc cref="JoinDefaultUrlChooser.Resolve"/>
    public Func<string, CancellationToken, Task<IPAddress[]>> Resolve { get; set; } = JoinDefaultUrlChooser.FindAddressesAsync;

    public bool HasNewAddress { get; private set; }

    public string Url => UrlWith(_name);

    public string UrlForOwnCall => _isLoopbackHere ? _url.Text : Url;

    /// <summary>What the member stores for its next start.</summary>
    public AdvertisedHosts Chosen =>
        _chosen with { Names = [.. _chosen.Names, .. _name is null ? _suspended : [(_place, _name)]] };

    /// <summary>
    /// Returns null if there is nothing to choose, because the flags name the host of the peer URL, or the certificate has
    /// required a name already. With port 0, the URL must stay equal to the listener's until the port is filled in.
    /// </summary>
    /// <param name="flags">The options as the operator has given them.</param>
    /// <param name="options">The options with the URLs that were chosen for them.</param>
    public static PeerHostChoice? Of(EtcdOptions flags, EtcdOptions options, AdvertisedHosts chosen, EtcdLog log)
    {
        bool isOpen = !flags.Clustering.AdvertisePeerUrls.IsSet
            && (!flags.Member.ListenPeerUrls.IsSet || flags.Member.ListenPeerUrls.Value is [{ Host: "0.0.0.0" or "::" }]);
        return isOpen && options.Clustering.AdvertisePeerUrls.Value is [{ Port: not 0 } url]
            && IPAddress.TryParse(url.Host, out IPAddress? address) && address.Equals(chosen.Address)
            ? new PeerHostChoice(options, url, chosen, log) : null;
    }

    /// <summary>Makes the choice for one attempt to start.</summary>
    public async Task ChooseAsync(bool hasData, CancellationToken cancellation)
    {
        if (hasData)
        {
            await KeepAsync(cancellation).ConfigureAwait(false);
        }
        else if (!_followsCluster)
        {
            // A single name may stand for all members, and lead to this host alone only because the others have no address yet.
            string[] names = [.. _options.UrlsToJoin.Where(IsNamed).Select(url => url.Host).Distinct()];
            _name = await FindOwnAsync(names.Length > 1 ? names : [], cancellation).ConfigureAwait(false);
        }
    }

    public async Task ReviewAsync(IReadOnlyList<ClusterMember> members, bool wasUnreachable, CancellationToken cancellation)
    {
        if (members.Any(member => member.IsAtAnyOf([Url])))
        {
            return;
        }

        if (_name is not null && members.Any(member => member.IsAtAnyOf([_url.Text])))
        {
            throw Change(name: null, "the cluster lists this host by its address");
        }

        // After a lost disk, the cluster lists a member with this --name. After "member add", it lists one that has not started.
        IEnumerable<string> listed = members.Where(member => !member.IsStarted || member.Name == _options.Name)
            .SelectMany(member => member.PeerUrls).Where(text => EtcdUrl.GetValidationError(text) is null).Select(EtcdUrl.Parse)
            .Where(url => IsNamed(url) && url.Text == UrlWith(url.Host)).Select(url => url.Host).Distinct();
        if (await FindOwnAsync(listed, cancellation).ConfigureAwait(false) is { } name)
        {
            throw Change(name, "the cluster lists this host by that name");
        }

        if (_name is not null && wasUnreachable)
        {
            throw Change(name: null, $"the cluster has not reached this host as {_name}");
        }
    }

    public void Store() => Chosen.Write(_options.Record);

    private static bool IsNamed(EtcdUrl url) => !url.IsUnix && url.Host != "localhost" && !IPAddress.TryParse(url.Host, out _);

    /// <summary>
    /// Keeps the name of the last start, if it had one. If that name now leads elsewhere, the member advertises its address
    /// instead, at which the others can call it once it has updated its peer URL.
    /// </summary>
    private async Task KeepAsync(CancellationToken cancellation)
    {
        var stored = AdvertisedHosts.Read(_options.Record);
        HasNewAddress = stored.Address is { } before && !before.Equals(_place.Address);
        (_name, _suspended) = (null, []);
        if (stored.Names.Where(each => each.Listener.Port == _place.Port && Covers(each.Name)).ToArray() is not [var last, ..])
        {
            return;
        }

        IPAddress[] found = await Resolve(last.Name, cancellation).ConfigureAwait(false);
        _isLoopbackHere = found.Contains(LocalAddresses.OfOwnName);
        bool hasMoved = !last.Listener.Equals(_place);
        if (LeadsHere(found) || (found.Length == 0 && !hasMoved))
        {
            _name = last.Name;
            return;
        }

        _suspended = hasMoved ? [last] : [];
        _log.Warn("advertising the address of this member, because its name does not resolve to this host alone",
            ("name", last.Name), ("peer-url", Url));
    }

    private async Task<string?> FindOwnAsync(IEnumerable<string> names, CancellationToken cancellation) =>
        (await Task.WhenAll(names.Where(Covers).Select(async name =>
            LeadsHere(await Resolve(name, cancellation).ConfigureAwait(false)) ? name : null)).ConfigureAwait(false))
        .FirstOrDefault(name => name is not null);

    private bool LeadsHere(IPAddress[] found) =>
        CertificateHostName.LeadsHereAlone(found, _place.Address, LocalAddresses.Contains);

    /// <summary>
    /// Whether peers would accept the name. A certificate that the member issues itself covers its URLs, and a missing file is
    /// reported later, when the port is bound.
    /// </summary>
    private bool Covers(string name)
    {
        string file = _options.Security.PeerCertFile.Value;
        return !_url.IsTls || !File.Exists(file)
            || CertificateNames.Of(PemFile.Certificates(file, PemFile.Read(file))[0]).Match(name);
    }

    private string UrlWith(string? name) => name is null ? _url.Text : $"{_url.Scheme}://{name}:{_url.Port}";

    private PeerUrlsChangedException Change(string? name, string cause)
    {
        (_name, _followsCluster) = (name, true);
        _log.Info("starting again with another peer URL", ("peer-url", Url), ("cause", cause));
        return new PeerUrlsChangedException();
    }
}
