namespace Quorate.Replication.Context;

/// <summary>The ports at which a member serves its clients. Any thread may use them.</summary>
internal interface IClientPorts
{
    /// <summary>
    /// Sends the clients to other members, as a stop would, and waits briefly for their running calls. Unless the member is
    /// removed meanwhile, the ports open again after a request timeout.
    /// </summary>
    Task DismissAsync();

    /// <summary>Opens the ports again without that delay, unless the member has been removed.</summary>
    void Recall();
}
