using Quorate.Client;
using Quorate.Client.Watching;
using Quorate.CommandLine;
using Quorate.Protocol;

namespace Quorate.Etcdctl.Commands;

/// <summary>
/// Runs the watches of one command, and handles their responses one at a time. The client library resumes each watch if its
/// connection is lost. As in the original etcdctl, a watch is cancelled if its member loses the leader.
/// </summary>
internal sealed class WatchGroup(EtcdClient client) : IAsyncDisposable
{
    private readonly List<WatchReader> _readers = [];
    private readonly CancellationTokenSource _closing = new();
    private readonly SemaphoreSlim _handling = new(1, 1);
    private readonly TaskCompletionSource<int> _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>
    /// Completes with the exit code or the exception of the first watch that fails, or with success if the group is disposed
    /// before that.
    /// </summary>
    public Task<int> Ended => _ended.Task;

    /// <summary>Starts a watch, and waits until a member has confirmed it or it has ended.</summary>
    /// <param name="handle">
    /// Handles a response and returns an exit code. A code other than success completes <c>Ended</c>, and so does an exception.
    /// </param>
    public Task AddAsync(WatchCreateRequest request, Func<WatchResponse, Task<int>> handle)
    {
        var channel = new OwnWatchChannel(client.Options.TimeProvider, interval: TimeSpan.FromSeconds(2));
        var reader = new WatchReader(client, request, _closing.Token, channel)
        {
            NeedsLeader = true,
            ReportsCreation = true,
        };
        _readers.Add(reader);
        var created = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        return Task.WhenAny(created.Task, FollowAsync(reader, created, handle));
    }

    public Task RequestProgressAsync() => Task.WhenAll(_readers.Select(reader => reader.RequestProgressAsync()));

    public async ValueTask DisposeAsync()
    {
        _ended.TrySetResult(ExitCodes.Success);
        await _closing.CancelAsync().ConfigureAwait(false);
        _closing.Dispose();
        _handling.Dispose();
    }

    private static async Task<WatchResponse> ReadAsync(WatchReader reader)
    {
        try
        {
            return await reader.ReadAsync().ConfigureAwait(false);
        }
        catch (EtcdException error) when (error.Kind == EtcdErrorKind.NoLeader)
        {
            return new WatchResponse { Header = new ResponseHeader(), Canceled = true, CancelReason = error.Message };
        }
    }

    private async Task FollowAsync(WatchReader reader, TaskCompletionSource created, Func<WatchResponse, Task<int>> handle)
    {
        try
        {
            WatchResponse response;
            do
            {
                response = await ReadAsync(reader).ConfigureAwait(false);
                if (response is { Created: true, Canceled: false })
                {
                    created.TrySetResult();
                    continue;
                }

                // Only one watch handles a response at a time. A watch that fails does not release the semaphore, so that no
                // other watch prints anything after its error.
                await _handling.WaitAsync(_closing.Token).ConfigureAwait(false);
                if (await handle(response).ConfigureAwait(false) is var code and not ExitCodes.Success)
                {
                    _ended.TrySetResult(code);
                    return;
                }

                // The response stays reachable until the next one has arrived, which may need its memory.
                response.Events.Clear();
                _handling.Release();
            }
            while (!response.Canceled);
        }
        catch (Exception error)
        {
            _ended.TrySetException(error);
        }
        finally
        {
            reader.Dispose();
        }
    }
}
