using System.Threading.Channels;
using Quorate.Protocol;

namespace Quorate.Client.Leasing;

/// <summary>How a <see cref="LeaseKeeper"/> renews one lease. The defaults are those of a session.</summary>
internal sealed record RenewalOptions
{
    public static RenewalOptions Default { get; } = new();

    /// <summary>
    /// The fraction of its time to live after which a lease counts as lost if it was not renewed. During the remaining time the
    /// cluster still keeps its keys, so holders can stop their work before their successors start. With null, the lease never
    /// counts as lost by time, and the keeper tries to renew it until a member reports that the lease is gone.
    /// </summary>
    public double? TrustedPart { get; init; } = 0.8;

    public int RenewalsPerTtl { get; init; } = 6;

    /// <summary>
    /// Receives the responses to renewals; those that do not fit into the channel are dropped. The channel is completed with an
    /// <see cref="EtcdException"/> if the cluster refuses the renewals for good, for example for lack of a permission.
    /// </summary>
    public ChannelWriter<LeaseKeepAliveResponse>? Responses { get; init; }
}
