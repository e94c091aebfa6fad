namespace Quorate.Client.Connections;

/// <summary>The state of the connection to an endpoint.</summary>
internal enum EndpointState
{
    /// <summary>No call has needed the endpoint yet.</summary>
    Idle,

    /// <summary>The member has yet to respond: the connection is new, or it has fallen quiet. It gets no calls.</summary>
    Connecting,

    /// <summary>The member responds and serves.</summary>
    Ready,

    /// <summary>
    /// The member responds but does not serve all calls, like a learner or a member without a leader. It gets calls only while no
    /// endpoint is ready.
    /// </summary>
    Degraded,

    /// <summary>There is no connection. The state lasts while the endpoint is dialed again.</summary>
    Failed,
}
