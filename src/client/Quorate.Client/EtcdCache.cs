using System.Runtime.CompilerServices;
using Grpc.Core;

namespace Quorate.Client;

/// <summary>
/// A copy of a range that a watch keeps up to date. It survives the loss of members. If it missed changes that are already
/// compacted, it reads the range again. Each view shows the complete range at one revision.
/// </summary>
public sealed class EtcdCache : IAsyncDisposable
{
    private const int PageSize = 1000;

    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan s_progressPause = TimeSpan.FromMilliseconds(20);

    private readonly EtcdClient _client;
    private readonly KeyRange _range;
    private readonly CancellationTokenSource _closing = new();
    private readonly Task _following;
    private volatile CacheView _current;
    private volatile WatchReader? _reader;
    private volatile TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);

    private EtcdCache(EtcdClient client, KeyRange range, CacheView first)
    {
        (_client, _range, _current) = (client, range, first);
        _following = FollowAsync();
    }

    /// <summary>The latest known state. It may be slightly older than the state of the cluster.</summary>
    public CacheView Current => _current;

    /// <summary>Waits until the cache has reached a revision. After a write, pass its revision to see the write.</summary>
    /// <exception cref="EtcdException">The cache has ended because the user has lost the right to read the range.</exception>
    public async Task<CacheView> AtLeastAsync(long revision, CancellationToken cancellation = default)
    {
        TimeSpan pause = s_progressPause;
        while (true)
        {
            TaskCompletionSource changed = _changed;
            CacheView view = _current;
            if (view.Revision >= revision)
            {
                return view;
            }

            if (_following.IsCompleted)
            {
                await _following.ConfigureAwait(false);
                throw new ObjectDisposedException(nameof(EtcdCache));
            }

            // The revision may belong to a change outside the range. Ask the member to report its progress, which includes it.
            if (_reader is { } reader)
            {
                await reader.RequestProgressAsync().WaitAsync(cancellation).ConfigureAwait(false);
            }

            await Task.WhenAny(changed.Task, _following, Task.Delay(pause, _client.Options.TimeProvider, cancellation))
                .ConfigureAwait(false);
            cancellation.ThrowIfCancellationRequested();
            pause = pause * 2 < s_pause ? pause * 2 : s_pause;
        }
    }

    /// <summary>
    /// Returns the current state of the cluster, like a linearizable read. It makes one small call to get the current revision.
    /// </summary>
    public async Task<CacheView> LatestAsync(CancellationToken cancellation = default)
    {
        RangeResult now = await _client.RangeAsync(KeyRange.Single(EtcdBytes.Of(_range.Key)),
            new RangeOptions { KeysOnly = true, Limit = 1 }, cancellation).ConfigureAwait(false);
        return await AtLeastAsync(now.Revision, cancellation).ConfigureAwait(false);
    }

    /// <summary>
    /// Returns the current state, and then a new view after each change. A slow reader may skip views, but always gets the
    /// latest.
    /// </summary>
    public async IAsyncEnumerable<CacheView> ViewsAsync([EnumeratorCancellation] CancellationToken cancellation = default)
    {
        CacheView? last = null;
        while (!_following.IsCompleted)
        {
            TaskCompletionSource changed = _changed;
            CacheView view = _current;
            if (last is null || !ReferenceEquals(view.Pairs, last.Pairs))
            {
                yield return last = view;
            }
            else
            {
                await Task.WhenAny(changed.Task, _following).WaitAsync(cancellation).ConfigureAwait(false);
            }
        }

        await _following.ConfigureAwait(false);
    }

    public async ValueTask DisposeAsync()
    {
        await _closing.CancelAsync().ConfigureAwait(false);
        await _following.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    internal static async Task<EtcdCache> OpenAsync(EtcdClient client, KeyRange range, CancellationToken cancellation) =>
        new(client, range, await ListAsync(client, range, cancellation).ConfigureAwait(false));

    private async Task FollowAsync()
    {
        while (!_closing.IsCancellationRequested)
        {
            try
            {
                WatchOptions options = new() { StartRevision = _current.Revision + 1 };
                using var reader = new WatchReader(_client, EtcdClient.ToRequest(_range, options), _closing.Token);
                _reader = reader;
                while (true)
                {
                    Update(_current.With(await EtcdClient.ReadAsync(reader).ConfigureAwait(false)));
                }
            }
            catch (EtcdCompactedException)
            {
                _client.Connection.Log.CacheReadAnew(_current.Revision);
                _reader = null;
                await ListAgainAsync().ConfigureAwait(false);
            }
            catch (OperationCanceledException)
            {
                return;
            }
        }
    }

    private async Task ListAgainAsync()
    {
        while (!_closing.IsCancellationRequested)
        {
            try
            {
                CacheView view = await ListAsync(_client, _range, _closing.Token).ConfigureAwait(false);
                if (view.Revision >= _current.Revision)
                {
                    Update(view);
                }

                return;
            }
            catch (EtcdException error) when (error is EtcdCompactedException
                || error.Code is StatusCode.Unavailable or StatusCode.DeadlineExceeded)
            {
                await Task.Delay(s_pause, _client.Options.TimeProvider, _closing.Token)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
            catch (OperationCanceledException)
            {
                return;
            }
        }
    }

    private void Update(CacheView view)
    {
        _current = view;
        Interlocked.Exchange(ref _changed, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously))
            .TrySetResult();
    }

    internal static async Task<CacheView> ListAsync(EtcdClient client, KeyRange range, CancellationToken cancellation)
    {
        var pairs = CacheView.Empty.ToBuilder();
        KeyRange rest = range;
        long revision = 0;
        while (true)
        {
            var options = new RangeOptions { Limit = PageSize, Revision = revision };
            RangeResult page = await client.RangeAsync(rest, options, cancellation).ConfigureAwait(false);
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
