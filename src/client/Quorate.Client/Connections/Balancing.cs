namespace Quorate.Client;

/// <summary>How a client chooses the member for a call.</summary>
public enum Balancing
{
    /// <summary>Each call goes to the next member, so all members share the load.</summary>
    RoundRobin,

    /// <summary>
    /// All calls go to the same member until it fails to serve them. The client then needs only one connection.
    /// </summary>
    Sticky,
}
