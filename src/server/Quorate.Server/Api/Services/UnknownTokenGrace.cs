namespace Quorate.Server.Api.Services;

/// <summary>Gives Node's etcd3 time to replace a token that this member does not know, before its watches are refused.</summary>
/// <remarks>
/// Other clients log in again for their watches. That one does so only in unary calls, and gives up a refused watch, but it
/// reopens an ended stream, with growing pauses. etcd's slow stop gives it about as much time. The time is limited, because an
/// application that only watches must learn that it will get no events. This class is thread-safe.
/// </remarks>
internal sealed class UnknownTokenGrace(TimeProvider time)
{
    private const int MaxTokens = 4096;

    private static readonly TimeSpan s_length = TimeSpan.FromSeconds(10);

    /// <summary>When each token was first refused, by its hash code. A collision only cuts the time short.</summary>
    private readonly Dictionary<int, long> _since = [];

    public bool Covers(string? userAgent, string? token)
    {
        if (token is null || userAgent?.Contains("grpc-node", StringComparison.Ordinal) != true)
        {
            return false;
        }

        int hash = token.GetHashCode(StringComparison.Ordinal);
        lock (_since)
        {
            if (_since.Count == MaxTokens)
            {
                _since.Clear();
            }

            return _since.TryAdd(hash, time.GetTimestamp()) || time.GetElapsedTime(_since[hash]) < s_length;
        }
    }
}
