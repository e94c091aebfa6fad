using System.Threading.Channels;
using Quorate.Protocol;

namespace Quorate.Proxy.Watching;

/// <summary>
/// The queue of watch responses for one client, in order. It is limited in bytes, not in responses, so that a client that reads
/// nothing costs the same whatever it watches. An empty queue accepts a response of any size. It is thread-safe.
/// </summary>
/// <param name="capacity">The maximum size of the queued responses in bytes.</param>
internal sealed class AnswerQueue(long capacity)
{
    private readonly Lock _lock = new();
    private readonly Channel<(WatchResponse Response, bool MaySplit, int Size)> _answers =
        Channel.CreateUnbounded<(WatchResponse, bool, int)>(new UnboundedChannelOptions { SingleReader = true });
    private TaskCompletionSource _room = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _waiting;

    /// <summary>Adds a response if there is room for it. Otherwise returns false.</summary>
    /// <param name="maySplit">Whether the client accepts a large response in several messages.</param>
    public bool TryAdd(WatchResponse response, bool maySplit) => TryAdd(response, maySplit, response.CalculateSize(), out _);

    /// <summary>Adds a response as soon as there is room for it.</summary>
    public async ValueTask AddAsync(WatchResponse response, bool maySplit, CancellationToken cancellation)
    {
        int size = response.CalculateSize();
        while (!TryAdd(response, maySplit, size, out Task room))
        {
            await room.WaitAsync(cancellation).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Passes each response to a function that sends it. Until that has finished, the response counts towards the limit.
    /// </summary>
    public async Task SendAllAsync(Func<WatchResponse, bool, Task> send, CancellationToken cancellation)
    {
        await foreach ((WatchResponse response, bool maySplit, int size) in _answers.Reader.ReadAllAsync(cancellation)
            .ConfigureAwait(false))
        {
            await send(response, maySplit).ConfigureAwait(false);
            lock (_lock)
            {
                _waiting -= size;
                _room.TrySetResult();
                _room = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            }
        }
    }

    private bool TryAdd(WatchResponse response, bool maySplit, int size, out Task room)
    {
        lock (_lock)
        {
            room = _room.Task;
            if (_waiting > 0 && _waiting + size > capacity)
            {
                return false;
            }

            _waiting += size;
            return _answers.Writer.TryWrite((response, maySplit, size));
        }
    }
}
