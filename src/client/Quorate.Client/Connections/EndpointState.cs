namespace Quorate.Client.Connections;

/// <summary>The state of the connection to an endpoint.</summary>
internal enum EndpointState
{
    /// <summary>No call has needed the endpoint yet.</summary>
    Idle,

    /// <summary>
    /// A health check is waiting for the member's response, because the connection is new or has received nothing lately. The
    /// endpoint gets no calls meanwhile.
    /// </summary>
    Connecting,

    /// <summary>The member has passed its health check or served a call, so the endpoint gets new calls.</summary>
    Ready,

    /// <summary>
    /// The member responds but does not serve all calls, like a learner or a member without a leader. It gets calls only while no
    /// endpoint is ready.
    /// </summary>
    Degraded,

    /// <summary>There is no connection. The state lasts while the endpoint is dialed again.</summary>
    Failed,
}
