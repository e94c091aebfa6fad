using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Quorate.Client;
using Quorate.Client.Json;

namespace Quorate.Extensions.Hosting;

/// <summary>Decodes the views of an <see cref="EtcdCache"/> while the host runs.</summary>
internal sealed partial class HostedCache<T>(EtcdClient client, string prefix, JsonTypeInfo<T> type, bool isOptional,
    ILogger logger) : EtcdCache<T>, IHostedService, IClusterCopy, IAsyncDisposable, IDisposable
{
    private readonly ILogger _logger = logger;
    private readonly CancellationTokenSource _stopping = new();
    private readonly Lock _decoding = new();

    /// <summary>Completed when the first read has been decoded, or cancelled if the host stops before that.</summary>
    private readonly TaskCompletionSource<EtcdCache> _opened = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile CacheView<T> _current = CacheView<T>.Of(prefix, revision: 0, []);
    private volatile bool _isStarted;
    private Task _following = Task.CompletedTask;

    public string Name => $"the cache of {prefix}";

    public EtcdClientOptions ClientOptions => client.Options;

    public override CacheView<T> Current => _isStarted ? _current : throw NotStarted();

    public override bool IsCurrent => Source is { IsCurrent: true };

    private EtcdCache? Source => _opened.Task.IsCompletedSuccessfully ? _opened.Task.Result : null;

    public override async Task<CacheView<T>> AtLeastAsync(long revision, CancellationToken cancellation = default)
    {
        EtcdCache source = await _opened.Task.WaitAsync(cancellation).ConfigureAwait(false);
        await source.AtLeastAsync(revision, cancellation).ConfigureAwait(false);
        return CatchUp(source);
    }

    public override async Task<CacheView<T>> LatestAsync(CancellationToken cancellation = default)
    {
        EtcdCache source = await _opened.Task.WaitAsync(cancellation).ConfigureAwait(false);
        await source.LatestAsync(cancellation).ConfigureAwait(false);
        return CatchUp(source);
    }

    public override async IAsyncEnumerable<CacheView<T>> ViewsAsync(
        [EnumeratorCancellation] CancellationToken cancellation = default)
    {
        CacheView<T>? last = null;
        while (true)
        {
            // Take the signal first, so that neither a change nor the stop can go unnoticed between the checks and the wait.
            Task changed = _changed.Task;
            CacheView<T> view = _current;
            cancellation.ThrowIfCancellationRequested();
            if (_stopping.IsCancellationRequested)
            {
                yield break;
            }

            if (view.Revision > 0 && !ReferenceEquals(view.Source.Pairs, last?.Source.Pairs))
            {
                yield return last = view;
            }

            await changed.WaitAsync(cancellation).ConfigureAwait(false);
        }
    }

    /// <summary>Reads the prefix before it returns, because the services that start next may need the values.</summary>
    /// <exception cref="EtcdException">The read is refused, or gets no answer and the cache is not optional.</exception>
    public async Task StartAsync(CancellationToken cancellationToken)
    {
        try
        {
            await OpenAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (EtcdException error) when (error.IsTransient && isOptional)
        {
            // The loop tries again, and logs why it fails.
        }

        _isStarted = true;
        var loop = new BackgroundLoop($"The cache of {prefix}", _logger, client.Options.TimeProvider, client.Denial);
        _following = loop.RunAsync(FollowAsync, _stopping.Token);
    }

    public async Task StopAsync(CancellationToken cancellationToken)
    {
        await _stopping.CancelAsync().ConfigureAwait(false);
        await _following.ConfigureAwait(false);
        _opened.TrySetCanceled(_stopping.Token);
        Signal();
        if (Source is { } source)
        {
            await source.DisposeAsync().ConfigureAwait(false);
        }
    }

    public ValueTask DisposeAsync() => new(StopAsync(CancellationToken.None));

    public void Dispose() => StopAsync(CancellationToken.None).GetAwaiter().GetResult();

    private async Task<EtcdCache> OpenAsync(CancellationToken cancellation)
    {
        EtcdCache source = await client.OpenCacheAsync(KeyRange.Prefix(prefix), cancellation).ConfigureAwait(false);
        CatchUp(source);
        _opened.TrySetResult(source);
        return source;
    }

    private async Task FollowAsync(CancellationToken stopping)
    {
        EtcdCache source = Source ?? await OpenAsync(stopping).ConfigureAwait(false);
        await foreach (CacheView _ in source.ViewsAsync(stopping).ConfigureAwait(false))
        {
            CatchUp(source);
        }
    }

    /// <summary>Decodes the source's latest view. It takes that view under the lock, so an older one never replaces it.</summary>
    private CacheView<T> CatchUp(EtcdCache source)
    {
        lock (_decoding)
        {
            CacheView latest = source.Current;
            if (latest != _current.Source)
            {
                _current = _current.With(latest, Decode, (pair, error) => LogInvalid(pair.KeyText, error.Message));
                _isStarted = true;
                Signal();
            }

            return _current;
        }
    }

    private T Decode(EtcdPair pair) => pair.ReadJson(type) ?? throw new JsonException($"the value of {pair.KeyText} is null");

    private void Signal() =>
        Interlocked.Exchange(ref _changed, new(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();

    private InvalidOperationException NotStarted() =>
        new($"{Name} has not started yet. Add it before the hosted services that read it, or await LatestAsync");

    [LoggerMessage(1, LogLevel.Error, "The cache leaves out {Key}: {Reason}")]
    private partial void LogInvalid(string key, string reason);
}
