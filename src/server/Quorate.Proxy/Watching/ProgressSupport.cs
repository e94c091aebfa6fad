using System.Collections.Concurrent;
using Grpc.Core;
using Quorate.Client;
using Quorate.Client.Connections;

namespace Quorate.Proxy.Watching;

/// <summary>
/// Knows which members report progress only after the events that the report covers. Old versions of etcd report their current
/// revision at once, even to a watch that has not had its history yet (spec 02 §7.5). It is thread-safe.
/// </summary>
internal sealed class ProgressSupport(TimeProvider time)
{
    /// <summary>How long an answer is used. A member can be upgraded or replaced at the same endpoint.</summary>
    public static readonly TimeSpan Lifetime = TimeSpan.FromMinutes(1);

    private readonly ConcurrentDictionary<Endpoint, Answer> _answers = [];

    /// <summary>Returns whether the member's reports can be relied on; null if it could not be asked.</summary>
    /// <param name="stream">The stream whose token is used to ask.</param>
    public Task<bool?> IsOrderedAsync(ClientWatchStream stream, Endpoint endpoint)
    {
        if (!_answers.TryGetValue(endpoint, out Answer answer) || time.GetElapsedTime(answer.AskedAt) >= Lifetime
            || answer.IsOrdered is { IsCompletedSuccessfully: true, Result: null })
        {
            _answers[endpoint] = answer = new Answer(time.GetTimestamp(), AskAsync(stream, endpoint));
        }

        return answer.IsOrdered;
    }

    private static async Task<bool?> AskAsync(ClientWatchStream stream, Endpoint endpoint)
    {
        try
        {
            string version = await stream.Client.Connection.GetVersionAsync(endpoint, CancellationToken.None, stream.Caller)
                .ConfigureAwait(false);
            return CacheProgressCheck.OrdersProgress(version);
        }
        catch (RpcException error)
        {
            // The old versions tell their status to anybody, so a member that refuses is not one of them.
            bool isRefusal = error.StatusCode != StatusCode.Cancelled && !CallFailure.Explain(error, isRead: true).IsTransient;
            return isRefusal ? true : null;
        }
    }

    private readonly record struct Answer(long AskedAt, Task<bool?> IsOrdered);
}
