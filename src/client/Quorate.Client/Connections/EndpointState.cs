namespace Quorate.Client.Connections;

/// <summary>The state of the connection to an endpoint.</summary>
internal enum EndpointState
{
    /// <summary>The client has not tried to connect to the endpoint yet, because no call has needed it.</summary>
    Idle,

    /// <summary>
    /// A health check is waiting for the member's response, because the connection is new or has received nothing lately. The
    /// endpoint gets no calls meanwhile.
    /// </summary>
    Connecting,

    /// <summary>The member has passed its health check or served a call, so the endpoint gets new calls.</summary>
    Ready,

    /// <summary>
    /// A call has just failed at the member, or it responds but does not serve all calls, like a learner or a member without a
    /// leader. The endpoint gets calls only while no endpoint is ready.
    /// </summary>
    Degraded,

    /// <summary>There is no connection. The state lasts while the endpoint is dialed again.</summary>
    Failed,
}
