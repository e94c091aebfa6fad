using Quorate.Client.Connections;

namespace Quorate.Client.Leasing;

/// <summary>A connection with the leases that are renewed over it. The renewals end before the connection closes.</summary>
internal sealed class ConnectionWithLeases : ClusterConnection
{
    public ConnectionWithLeases(EtcdClientOptions options)
        : base(options) => (Leases, Denial) = (new LeaseKeeper(this), new RecentDenial(Options.TimeProvider));

    public LeaseKeeper Leases { get; }

    public RecentDenial Denial { get; }

    public override async ValueTask DisposeAsync()
    {
        await Leases.DisposeAsync().ConfigureAwait(false);
        await base.DisposeAsync().ConfigureAwait(false);
    }
}
