using System.Collections.Immutable;
using Quorate.Client.Connections;
using Quorate.Protocol;

namespace Quorate.Client.Members;

/// <summary>
/// Decides which advertised URLs a client may call. It never leaves TLS (see <see cref="EndpointResolver.Allows"/>), and sends a
/// login to its own host only as the <see cref="LoopbackRule"/> allows. Thread-safe.
/// </summary>
internal sealed class CallableUrls(ClusterConnection client)
{
    /// <summary>The endpoint of a client that runs within a member. It stands for that member, and is never dialled.</summary>
    public const string HostingMember = "0.0.0.0:1";

    private const string LoopbackReason =
        "it advertises a loopback URL, which would send the login to this host, and no given endpoint shows that it runs here";

    private ImmutableHashSet<string> _advertised = [];
    private IReadOnlyList<EndpointAddress> _ofHostingMember = [];

    /// <summary>
    /// Takes note of the URLs in a list of members. Earlier lists still count, because a cluster on this host stays there when
    /// the member at the client's endpoint is replaced.
    /// </summary>
    public void Learn(MemberListResponse list)
    {
        ImmutableInterlocked.Update(ref _advertised, known => known.Union(list.Members.SelectMany(member => member.ClientURLs)));
        if (client.Options.Endpoints is [$"http://{HostingMember}"] && _ofHostingMember.Count == 0)
        {
            _ofHostingMember = client.Endpoints.Resolver.Parse(list.Members.Where(member => member.ID == list.Header.MemberId)
                .SelectMany(member => member.ClientURLs).Where(LoopbackRule.LeadsToOwnHost).Select(EffectiveOptions.WithoutUser));
        }
    }

    public bool Allows(string url) => FindObstacle(url) is null;

    /// <summary>Returns why a URL may not be called, in words that follow the URL; null if it may be called.</summary>
    public string? FindObstacle(string url)
    {
        if (!client.Endpoints.Resolver.Allows(url))
        {
            return "has no TLS";
        }

        return ExposesLogin(url) ? "would send the login to this host" : null;
    }

    /// <summary>Returns why a member cannot be asked at any of its client URLs; null if it can, or if it has none.</summary>
    public string? ExplainRefusal(IReadOnlyCollection<string> urls)
    {
        if (client.Endpoints.Resolver.RefusesAll(urls))
        {
            return MemberObservation.NoTlsReason;
        }

        return urls.Count > 0 && !urls.Any(Allows) ? LoopbackReason : null;
    }

    /// <remarks>The URL itself counts as advertised, so that each of the client's own endpoints is allowed.</remarks>
    private bool ExposesLogin(string url) => client.MaySendCredentials && !new LoopbackRule(
        [.. client.Endpoints.Resolver.Parse(client.Options.Endpoints), .. client.Endpoints.All.Select(each => each.Address),
            .. _ofHostingMember], _advertised.Add(url)).Allows(url);
}
