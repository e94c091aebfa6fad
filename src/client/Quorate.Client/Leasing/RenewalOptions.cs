using System.Threading.Channels;
using Quorate.Protocol;

namespace Quorate.Client.Leasing;

/// <summary>How a <see cref="LeaseKeeper"/> renews one lease. The defaults are those of a session.</summary>
internal sealed record RenewalOptions
{
    public static RenewalOptions Default { get; } = new();

    /// <summary>
    /// The part of its time to live after which a lease counts as lost if it was not renewed. In the rest of the time the cluster
    /// still keeps its keys, so holders can stop their work before their successors start. With null, the keeper tries until a
    /// member reports that the lease is gone.
    /// </summary>
    public double? TrustedPart { get; init; } = 0.8;

    public int RenewalsPerTtl { get; init; } = 6;

    /// <summary>
    /// Receives the responses for which it has room. It is completed with an <see cref="EtcdException"/> if the cluster refuses
    /// the renewals for good, as it does without a permission.
    /// </summary>
    public ChannelWriter<LeaseKeepAliveResponse>? Responses { get; init; }
}
