namespace Quorate.Replication.Start.Joining;

/// <summary>The client ports of a member with --join that has not served yet.</summary>
internal interface IWaitingPorts
{
    /// <summary>Answers probes and requests to found a cluster until the member serves. It may be called again.</summary>
    /// <param name="isSpare">
    /// Whether the member has --voters and has found its cluster, so that it may have to wait as a spare. Other hosts then cannot
    /// connect.
    /// </param>
    Task WaitAsync(Founder founder, bool isSpare);
}
