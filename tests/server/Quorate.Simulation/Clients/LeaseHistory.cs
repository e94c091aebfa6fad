namespace Quorate.Simulation.Clients;

/// <summary>A client's record of one of its leases.</summary>
internal sealed class LeaseHistory
{
    public required long Id { get; init; }

    public required string Key { get; init; }

    public TimeSpan Ttl { get; set; }

    /// <summary>The revision of the put that attached <c>Key</c> to this lease; 0 if the put was not acknowledged.</summary>
    public long PutRevision { get; set; }

    /// <summary>The virtual time until which the last acknowledged renewal keeps the lease alive.</summary>
    public TimeSpan KeptUntil { get; set; }
}
