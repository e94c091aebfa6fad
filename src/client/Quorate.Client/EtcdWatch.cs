using System.Runtime.CompilerServices;
using Quorate.Client.Watching;

namespace Quorate.Client;

/// <summary>
/// A watch that a member has confirmed. Read it once with <c>await foreach</c>. It ends when the loop ends or when it is
/// disposed. It survives the loss of connections and members.
/// </summary>
public class EtcdWatch : IAsyncEnumerable<WatchBatch>, IAsyncDisposable
{
    private readonly CancellationTokenSource _closing = new();
    private readonly WatchReader? _reader;
    private readonly bool _withProgress;
    private int _isRead;

    /// <summary>Creates an instance for mocking.</summary>
    protected EtcdWatch()
    {
    }

    private EtcdWatch(EtcdClient client, KeyRange range, WatchOptions options, IReadOnlyList<EtcdPair>? present)
    {
        (Present, _withProgress) = (present ?? [], options.WithProgress);
        var channel = new SharedWatchChannel(client.Watches, WatchPurpose.Events,
            present is null && options.StartRevision > 0 ? StreamGroup.CatchingUp : StreamGroup.Settled);
        _reader = new WatchReader(client, EtcdClient.ToRequest(range, options), _closing.Token, channel)
        {
            Continuity = new WatchResumeCheck(client, range),
            StartLimit = client.StartLimit,
            ReportsCreation = true,
        };
    }

    /// <summary>The watch returns all changes after this revision.</summary>
    public virtual long Revision { get; private set; }

    /// <summary>
    /// The pairs at <see cref="Revision"/>, in the order of their keys. The list is empty if the watch was started without a
    /// read.
    /// </summary>
    public virtual IReadOnlyList<EtcdPair> Present { get; } = [];

    internal bool WasInterrupted => Reader.WasInterrupted;

    private WatchReader Reader => _reader ?? throw NotMockedErrors.NotOverridden(this);

    /// <exception cref="InvalidOperationException">The watch has already been read.</exception>
    public virtual async IAsyncEnumerator<WatchBatch> GetAsyncEnumerator(CancellationToken cancellationToken = default)
    {
        if (Interlocked.Exchange(ref _isRead, 1) != 0)
        {
            throw new InvalidOperationException("a watch can be read only once");
        }

        await using CancellationTokenRegistration cancelled = cancellationToken.Register(_closing.Cancel);
        try
        {
            while (true)
            {
                WatchBatch batch = await ReadAsync(cancellationToken).ConfigureAwait(false);
                if (batch.Events.Count > 0 || _withProgress)
                {
                    yield return batch;
                }
            }
        }
        finally
        {
            _reader?.Dispose();
        }
    }

    public virtual async ValueTask DisposeAsync()
    {
        await _closing.CancelAsync().ConfigureAwait(false);
        _reader?.Dispose();
    }

    internal static async Task<EtcdWatch> StartAsync(EtcdClient client, KeyRange range, WatchOptions options,
        IReadOnlyList<EtcdPair>? present, CancellationToken cancellation)
    {
        var watch = new EtcdWatch(client, range, options, present);
        try
        {
            await using CancellationTokenRegistration cancelled = cancellation.Register(watch._closing.Cancel);
            WatchBatch created = await watch.ReadAsync(cancellation).ConfigureAwait(false);
            watch.Revision = options.StartRevision > 0 ? options.StartRevision - 1 : created.Revision;
            return watch;
        }
        catch
        {
            await watch.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<WatchBatch> ReadAsync(CancellationToken cancellation)
    {
        try
        {
            return await EtcdClient.ReadAsync(Reader).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (cancellation.IsCancellationRequested)
        {
            throw new OperationCanceledException(cancellation);
        }
    }
}
