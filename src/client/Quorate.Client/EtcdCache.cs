using System.Runtime.CompilerServices;
using Grpc.Core;
using Quorate.Client.Connections;
using Quorate.Client.Watching;
using Quorate.Protocol;

namespace Quorate.Client;

/// <summary>
/// A copy of a range that a watch keeps up to date. It tries again after every error. Whenever its watch was interrupted, it
/// reads the range again, because the cluster may have been compacted or restored. Each view shows the complete range at one
/// revision.
/// </summary>
/// <remarks>
/// <para>
/// The invariant is that a view equals the cluster's range at the view's revision. The first view is read in pages that all name
/// the same revision. Each later view results from applying whole revisions, in order, from a watch that starts no later than the
/// next revision. A view advances without changes only if <c>CacheProgressCheck</c> confirms that there were none.
/// </para>
/// <para>
/// A watch that simply resumed after an interruption could break this. After a restore from a snapshot, the cluster uses the same
/// revision numbers for different changes, and the cache would apply them to a state that the cluster no longer has. That is why
/// every interruption leads to a new read.
/// </para>
/// </remarks>
public class EtcdCache : IAsyncDisposable
{
    private const int PageSize = 1000;
    private const long Never = long.MaxValue;

    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan s_progressPause = TimeSpan.FromMilliseconds(20);

    private readonly KeyRange _range;
    private readonly CancellationTokenSource _closing = new();
    private readonly Lock _lock = new();
    private readonly Task _following;
    private volatile CacheView? _current;
    private volatile WatchReader? _reader;

    /// <summary>The error with which the cluster currently refuses the cache's read or watch; null if there is none.</summary>
    private volatile EtcdException? _refusal;

    /// <summary>
    /// Cancelling it ends the current watch. It is replaced each time the range is read again, so it also identifies that watch.
    /// </summary>
    private volatile CancellationTokenSource _watching = new();
    private volatile TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>
    /// The value of <c>ClusterConnection.RevisionReports</c> when the watch was interrupted; <see cref="Never"/> while the watch
    /// runs. A revision that the client received after the interruption may come from a restored cluster. The stale view may have
    /// a higher number and still lack that change, so a caller who waits for such a revision must wait until the range has been
    /// read again. <c>Abandon</c> sets it to -1 when a restore is certain, so that all callers wait.
    /// </summary>
    private long _interruptedAt = Never;

    /// <summary>Creates an instance for mocking.</summary>
    protected EtcdCache() => _following = Task.CompletedTask;

    private EtcdCache(EtcdClient client, KeyRange range, CacheView first)
    {
        (Client, _range, _current) = (client, range, first);
        _following = FollowAsync();
    }

    /// <summary>
    /// The latest view that the cache has. While <see cref="IsCurrent"/> is true, it is at most slightly behind the cluster.
    /// Otherwise it can be of any age.
    /// </summary>
    public virtual CacheView Current => _current ?? throw NotMockedErrors.NotOverridden(this);

    /// <summary>
    /// Whether the cache follows the cluster. It is false from the moment at which the client notices an outage or a refusal
    /// until the cache has read its range again, and after disposal.
    /// </summary>
    public virtual bool IsCurrent =>
        !Client.Connection.Endpoints.IsDisposed && Volatile.Read(ref _interruptedAt) == Never && !_following.IsCompleted;

    private EtcdClient Client => field ?? throw NotMockedErrors.NotOverridden(this);

    /// <summary>
    /// Waits until the cache has reached a revision, also through an outage. After a write, pass its revision to see the write.
    /// </summary>
    /// <exception cref="EtcdException">
    /// The cluster currently refuses the cache's read or watch, because a permission is missing or a limit is reached.
    /// </exception>
    public virtual async Task<CacheView> AtLeastAsync(long revision, CancellationToken cancellation = default) =>
        (await WaitAsync(revision, onlyWhile: null, cancellation).ConfigureAwait(false))!;

    /// <summary>
    /// Returns the current state of the cluster, like a linearizable read. It makes one small call to get the current revision.
    /// </summary>
    /// <exception cref="EtcdException">
    /// The call has failed, the cluster refuses the cache, or the cache has not caught up within
    /// <see cref="EtcdClientOptions.CallTimeout"/>.
    /// </exception>
    public virtual async Task<CacheView> LatestAsync(CancellationToken cancellation = default)
    {
        var deadline = new Deadline(Client.Options, Client.Options.CallTimeout);
        while (true)
        {
            CancellationTokenSource watching = _watching;
            long before = Current.Revision;
            long now = await Client.GetRevisionAsync(_range.Key, cancellation).ConfigureAwait(false);
            if (now < before)
            {
                // The revision has gone back, so the cluster was restored. The watch has not noticed that yet, and never will if
                // a proxy has resumed it without interrupting the client's stream.
                Client.Connection.Log.ClusterRestored(now, before);
                Abandon(watching);
            }

            // Wait only while the same watch runs. If the range is read again meanwhile, the cluster may have been restored and
            // may never reach this revision, so start over.
            if (await AwaitCatchUpAsync(stop => WaitAsync(now, watching, stop), _range, Client.Options, deadline, cancellation)
                .ConfigureAwait(false) is { } view)
            {
                return view;
            }
        }
    }

    /// <summary>
    /// Returns the current state, and then a new view after each change. A slow reader may skip views, but always gets the
    /// latest.
    /// </summary>
    /// <exception cref="EtcdException">
    /// The cluster refuses the cache's read or watch, for example because the user may no longer read the range. A refusal
    /// because of a limit or a lack of memory is not thrown.
    /// </exception>
    public virtual async IAsyncEnumerable<CacheView> ViewsAsync([EnumeratorCancellation] CancellationToken cancellation = default)
    {
        CacheView? last = null;
        while (!_following.IsCompleted)
        {
            TaskCompletionSource changed = _changed;
            CacheView view = Current;
            if (last is null || !ReferenceEquals(view.Pairs, last.Pairs))
            {
                yield return last = view;
            }
            else if (_refusal is { } refusal && !refusal.Is(ErrorTraits.Shortage))
            {
                throw Copy(refusal);
            }
            else
            {
                await Task.WhenAny(changed.Task, _following).WaitAsync(cancellation).ConfigureAwait(false);
            }
        }

        await _following.ConfigureAwait(false);
    }

    public virtual async ValueTask DisposeAsync()
    {
        await _closing.CancelAsync().ConfigureAwait(false);
        await _following.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    internal static async Task<EtcdCache> OpenAsync(EtcdClient client, KeyRange range, bool isOptional,
        CancellationToken cancellation) =>
        new(client, range, await ListAsync(client, range, cancellation, isOptional: isOptional).ConfigureAwait(false));

    /// <summary>
    /// Whether a first read has failed for an outage, or because a limit or the member's memory had no room. A program that may
    /// start during an outage starts in both cases, because it may be the very release that ends a flood of reads.
    /// </summary>
    internal static bool IsUnavailable(EtcdException error) => error.IsTransient || error.Is(ErrorTraits.Shortage);

    /// <summary>Runs a wait for a cache's progress, and ends it at a deadline.</summary>
    /// <exception cref="EtcdException">The deadline has passed.</exception>
    internal static async Task<T> AwaitCatchUpAsync<T>(Func<CancellationToken, Task<T>> wait, KeyRange range,
        EtcdClientOptions options, Deadline deadline, CancellationToken cancellation)
    {
        TimeSpan left = deadline.Left is { } time ? new TimeSpan(Math.Max(time.Ticks, 0)) : Timeout.InfiniteTimeSpan;
        using var late = new CancellationTokenSource(left, options.NetworkTime);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(late.Token, cancellation);
        try
        {
            return await wait(either.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (either.IsCancellationRequested)
        {
            cancellation.ThrowIfCancellationRequested();
            throw new EtcdException(StatusCode.DeadlineExceeded,
                $"the cache of {range} has not caught up with the cluster within {nameof(options.CallTimeout)}");
        }
    }

    /// <param name="onlyWhile">
    /// A value of <c>_watching</c>. The method returns null once a new read of the range has replaced that watch. Pass null to
    /// keep waiting across such reads.
    /// </param>
    private async Task<CacheView?> WaitAsync(long revision, CancellationTokenSource? onlyWhile, CancellationToken cancellation)
    {
        TimeSpan pause = s_progressPause;
        long reports = Client.Connection.RevisionReports;
        while (true)
        {
            TaskCompletionSource changed = _changed;
            bool isComparable = reports <= Volatile.Read(ref _interruptedAt);
            CacheView view = Current;
            if (onlyWhile is not null && onlyWhile != _watching)
            {
                cancellation.ThrowIfCancellationRequested();
                return null;
            }

            if (isComparable && view.Revision >= revision)
            {
                return view;
            }

            if (_following.IsCompleted)
            {
                await _following.ConfigureAwait(false);
                throw new ObjectDisposedException(nameof(EtcdCache));
            }

            if (_refusal is { } refusal)
            {
                throw Copy(refusal);
            }

            // The revision may belong to a change outside the range. The watch gets no event for such a change, so ask for a
            // progress report, which advances the view without one.
            if (_reader is { } reader)
            {
                await reader.RequestProgressAsync().WaitAsync(cancellation).ConfigureAwait(false);
            }

            await Task.WhenAny(changed.Task, _following, Task.Delay(pause, Client.Options.TimeProvider, cancellation))
                .ConfigureAwait(false);
            cancellation.ThrowIfCancellationRequested();
            pause = DoublingPause.After(pause, s_pause);
        }
    }

    /// <summary>
    /// Copies an error for one caller. Throwing modifies an exception's stack trace, so several threads must not throw the same
    /// object.
    /// </summary>
    private static EtcdException Copy(EtcdException error) => new(error.Code, error.Detail, error)
    {
        Description = error.Description,
        Advice = error.Advice,
        IsTransient = error.IsTransient,
    };

    private async Task FollowAsync()
    {
        BackgroundLoop loop = Client.CreateLoop($"The cache of {_range}");
        for (bool isFirst = true, isTooLarge = false; !_closing.IsCancellationRequested; isFirst = false)
        {
            try
            {
                await (isFirst ? Task.CompletedTask : ReloadAsync()).ConfigureAwait(false);
                await WatchAsync(isAlone: isTooLarge).ConfigureAwait(false);
                Interrupt(refusal: null);
            }
            catch (OperationCanceledException) when (_closing.IsCancellationRequested)
            {
                // The cache was disposed.
            }
            catch (Exception error) when (!Client.Connection.Endpoints.IsDisposed)
            {
                isTooLarge |= error is EtcdException etcd && etcd.Is(ErrorTraits.TooLarge);
                Interrupt(_refusal);
                await loop.BackOffAsync(error, _closing.Token).ConfigureAwait(false);
            }
        }
    }

    private async Task ReloadAsync()
    {
        Client.Connection.Log.CacheReadAnew(Current.Revision);
        CacheView listed = Current.ReplacedBy(await ListAgainAsync().ConfigureAwait(false));
        lock (_lock)
        {
            (_current, _refusal, _watching) = (listed, null, new CancellationTokenSource());
            Volatile.Write(ref _interruptedAt, Never);
        }

        Update(listed);
    }

    /// <summary>Applies changes until the range has to be read again.</summary>
    /// <param name="isAlone">
    /// Whether the watch gets a stream of its own. That is needed once a response has exceeded the size limit, which fails the
    /// whole stream with all its watches.
    /// </param>
    private async Task WatchAsync(bool isAlone)
    {
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(_closing.Token, _watching.Token);

        // Start at the revision that the view already has, not at the next one. While a watch waits for a future revision, etcd
        // reports no progress to the other watches on its stream. The repeated events are ignored below. A watch with a stream of
        // its own affects no others, and so starts at the next revision.
        WatchOptions options = new() { StartRevision = Current.Revision + (isAlone ? 1 : 0) };
        var channel = new SharedWatchChannel(Client.Watches, WatchPurpose.Cache,
            isAlone ? StreamGroup.Isolated(isPermanent: true) : StreamGroup.Settled);
        using var reader = new WatchReader(Client, EtcdClient.ToRequest(_range, options), ending.Token, channel)
        {
            EndsAfterInterruption = true,
            Interrupted = Interrupt,
        };
        var progress = new CacheProgressCheck(Client, _range, reader, channel);
        _reader = reader;
        try
        {
            while (true)
            {
                WatchBatch batch = await EtcdClient.ReadAsync(reader).ConfigureAwait(false);
                if (batch.Events.Count == 0 && (batch.Revision == 0 || batch.Revision > Current.Revision))
                {
                    long confirmed = await progress.ConfirmAsync(Current, batch.Revision, ending.Token).ConfigureAwait(false);
                    batch = new WatchBatch(confirmed, []);
                }

                if (batch.Revision > Current.Revision)
                {
                    Update(Current.With(batch));
                }
            }
        }
        catch (Exception error) when (error is EtcdCompactedException or OperationCanceledException)
        {
            _closing.Token.ThrowIfCancellationRequested();
        }
        finally
        {
            _reader = null;
        }
    }

    private void Interrupt(EtcdException? refusal)
    {
        Interlocked.CompareExchange(ref _interruptedAt, Client.Connection.RevisionReports, Never);
        _refusal = refusal;
        Update(Current);
    }

    /// <summary>
    /// Ends the given watch, so that the cache reads its range again. It does nothing if a new read has already replaced that
    /// watch.
    /// </summary>
    private void Abandon(CancellationTokenSource watching)
    {
        lock (_lock)
        {
            if (watching != _watching)
            {
                return;
            }

            Volatile.Write(ref _interruptedAt, -1);
        }

        watching.Cancel();
    }

    private async Task<CacheView> ListAgainAsync()
    {
        while (true)
        {
            try
            {
                return await ListAsync(Client, _range, _closing.Token, outlastsLimit: true).ConfigureAwait(false);
            }
            catch (EtcdException error) when (error.IsTransient
                || error.Kind is EtcdErrorKind.Compacted or EtcdErrorKind.FutureRevision)
            {
                await Task.Delay(s_pause, Client.Options.TimeProvider, _closing.Token).ConfigureAwait(false);
            }
            catch (EtcdException error)
            {
                _refusal = error;
                throw;
            }
        }
    }

    private void Update(CacheView view)
    {
        _current = view;
        Interlocked.Exchange(ref _changed, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously))
            .TrySetResult();
    }

    /// <summary>
    /// Reads a range in pages. If a rate limit refuses a page, the read waits for the time that the member names, because the
    /// program's own earlier reads may have taken the room. It then waits for at most the call timeout, because other readers may
    /// keep taking it.
    /// </summary>
    /// <param name="revision">The revision to read; 0 for the current one.</param>
    /// <param name="outlastsLimit">Whether to wait for a rate limit without end, because no caller waits for the result.</param>
    /// <param name="isOptional">The caller can go on without the range, so the first page waits only the call timeout.</param>
    internal static async Task<CacheView> ListAsync(EtcdClient client, KeyRange range, CancellationToken cancellation,
        long revision = 0, bool outlastsLimit = false, bool isOptional = false)
    {
        TimeSpan? timeout = outlastsLimit ? null : client.Options.CallTimeout;
        var pairs = CacheView.Empty.ToBuilder();
        KeyRange rest = range;
        long limit = PageSize;
        while (true)
        {
            RangeResult page;
            try
            {
                var options = new RangeOptions { Limit = limit, Revision = revision };
                page = await client.AtAllowedRateAsync(() => client.RangeAsync(rest, options, cancellation), cancellation,
                    patience: wait => isOptional && pairs.Count == 0 ? timeout : timeout + wait).ConfigureAwait(false);
            }
            catch (EtcdException error) when (limit > 1
                && error is { Code: StatusCode.ResourceExhausted, IsTransient: false, Kind: not EtcdErrorKind.LimitExceeded })
            {
                // The page is larger than the client may receive or the member may send, so ask for half as many pairs.
                limit /= 2;
                continue;
            }

            revision = revision == 0 ? page.Revision : revision;
            pairs.UnionWith(page.Pairs);
            if (!page.HasMore)
            {
                return new CacheView(revision, pairs.ToImmutable());
            }

            rest = KeyRange.Between((byte[])[.. page.Pairs[^1].Key.Span, 0], EtcdBytes.Of(range.End));
        }
    }
}
