namespace Quorate.Replication;

/// <summary>The ports at which a member serves its clients. Any thread may use them.</summary>
internal interface IClientPorts
{
    /// <summary>
    /// Answers probes for a member that waits to bootstrap its cluster, until it serves, so that nobody restarts it. It may be
    /// called again.
    /// </summary>
    Task AnswerProbesAsync();

    /// <summary>
    /// Sends the clients to other members, as a stop would, and waits briefly for their running calls. The ports open again
    /// after a request timeout, but only for probes if the member was removed meanwhile.
    /// </summary>
    Task DismissAsync();

    /// <summary>Opens the ports again without that delay.</summary>
    void Recall();
}
