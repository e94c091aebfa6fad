namespace Quorate.Http.Http2;

/// <summary>Limits that apply to the clients of HTTP/2 connections.</summary>
internal sealed record Http2Limits
{
    private static readonly TimeSpan s_minInterval = TimeSpan.FromSeconds(1);

    /// <summary>The maximum number of concurrent requests per connection.</summary>
    public int MaxStreams { get; init; } = int.MaxValue;

    /// <summary>
    /// The minimum time between pings from a client that has open calls. Without open calls the minimum is two hours. The third
    /// early ping without a response in between closes the connection.
    /// </summary>
    public TimeSpan KeepAliveMinTime { get; init; }

    /// <summary>Whether clients with TLS are exempt from <see cref="KeepAliveMinTime"/>, and only must not flood.</summary>
    public bool AllowsPingsWithTls { get; init; }

    /// <summary>The time without data from a client after which the server sends a ping.</summary>
    public TimeSpan KeepAliveInterval { get; init; } = TimeSpan.MaxValue;

    /// <summary>
    /// How long the server waits for a client after it has sent a keepalive ping. Any data from the client counts as an answer.
    /// If none arrives in this time, the connection is closed.
    /// </summary>
    public TimeSpan KeepAliveTimeout { get; init; } = TimeSpan.MaxValue;

    /// <summary>Converts the values of etcd's flags, with their special cases.</summary>
    /// <param name="streams">The maximum number of concurrent requests; 0 for no limit.</param>
    /// <param name="interval">0 disables pings. Values below one second count as one second.</param>
    /// <param name="timeout">0 disables pings.</param>
    public static Http2Limits Of(long streams, TimeSpan minTime, TimeSpan interval, TimeSpan timeout)
    {
        bool hasPings = interval > TimeSpan.Zero && timeout > TimeSpan.Zero;
        interval = interval < s_minInterval ? s_minInterval : interval;
        return new Http2Limits
        {
            MaxStreams = streams <= 0 ? int.MaxValue : (int)Math.Min(streams, int.MaxValue),
            KeepAliveMinTime = minTime,
            KeepAliveInterval = hasPings ? interval : TimeSpan.MaxValue,
            KeepAliveTimeout = hasPings ? timeout : TimeSpan.MaxValue,
        };
    }

    /// <summary>How long a connection still accepts calls after its first GOAWAY. It covers a long round trip.</summary>
    internal TimeSpan GoAwayTime { get; init; } = TimeSpan.FromMilliseconds(200);
}
