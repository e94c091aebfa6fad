using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Quorate.Client;
using Quorate.Client.Connections;
using Quorate.Client.Json;

namespace Quorate.Extensions.Hosting;

/// <summary>Decodes the views of an <see cref="EtcdCache"/> while the host runs.</summary>
/// <param name="hostStopping">Cancelled when the host begins to stop, before it stops any hosted service.</param>
internal sealed partial class HostedCache<T>(EtcdClient client, string prefix, JsonTypeInfo<T> type, bool isOptional,
    ILogger logger, CancellationToken hostStopping) : EtcdCache<T>, IHostedService, IClusterCopy, IAsyncDisposable, IDisposable
{
    private readonly ILogger _logger = logger;
    private readonly CancellationTokenSource _stopping = new();
    private readonly Lock _decoding = new();
    private readonly Lock _starting = new();
    private readonly SemaphoreSlim _opening = new(1, 1);

    /// <summary>Completed when the first read has been decoded, or cancelled if the host stops before that.</summary>
    private readonly TaskCompletionSource<EtcdCache> _opened = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile CacheView<T> _current = CacheView<T>.Of(prefix, revision: 0, []);
    private volatile bool _isStarted;
    private Task? _following;

    public string Name => $"the cache of {prefix}";

    public EtcdClientOptions ClientOptions => client.Options;

    public override CacheView<T> Current => _isStarted ? _current : throw NotStarted();

    public override bool IsCurrent => Source is { IsCurrent: true };

    public IReadOnlyCollection<string> BadKeys => [.. _current.Errors.Keys.Select(name => prefix + name)];

    private EtcdCache? Source => _opened.Task.IsCompletedSuccessfully ? _opened.Task.Result : null;

    public override async Task<CacheView<T>> AtLeastAsync(long revision, CancellationToken cancellation = default)
    {
        EtcdCache source = await AwaitSourceAsync(cancellation).ConfigureAwait(false);
        await source.AtLeastAsync(revision, cancellation).ConfigureAwait(false);
        return CatchUp(source);
    }

    public override async Task<CacheView<T>> LatestAsync(CancellationToken cancellation = default)
    {
        EtcdCache source = Source ?? await EtcdCache.AwaitCatchUpAsync(AwaitSourceAsync, KeyRange.Prefix(prefix), client.Options,
            new Deadline(client.Options, client.Options.CallTimeout), cancellation).ConfigureAwait(false);
        await source.LatestAsync(cancellation).ConfigureAwait(false);
        return CatchUp(source);
    }

    public override async IAsyncEnumerable<CacheView<T>> ViewsAsync(
        [EnumeratorCancellation] CancellationToken cancellation = default)
    {
        // The host stops this cache only after the web server and the later services, and those wait for their readers. So the
        // sequence ends as soon as the host begins to stop, while Current stays up to date for the last requests.
        using var stopping = CancellationTokenSource.CreateLinkedTokenSource(hostStopping, _stopping.Token);
        using CancellationTokenRegistration waking = stopping.Token.Register(Signal);
        CacheView<T>? last = null;
        do
        {
            // Take the signal first, so that neither a change nor the stop can go unnoticed between the checks and the wait.
            Task changed = _changed.Task;
            CacheView<T> view = _current;
            cancellation.ThrowIfCancellationRequested();
            if (view.Revision > 0 && !ReferenceEquals(view.Source.Pairs, last?.Source.Pairs))
            {
                yield return last = view;
            }

            if (!stopping.IsCancellationRequested)
            {
                await changed.WaitAsync(cancellation).ConfigureAwait(false);
            }
        }
        while (!stopping.IsCancellationRequested);
    }

    /// <summary>Reads the prefix before it returns, because the services that start next may need the values.</summary>
    /// <exception cref="EtcdException">
    /// The user may not read the prefix; or the cache is not optional, and the cluster has no answer or no room for the read.
    /// </exception>
    public async Task StartAsync(CancellationToken cancellationToken)
    {
        try
        {
            await OpenAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (EtcdException error) when (isOptional && EtcdCache.IsUnavailable(error))
        {
            // The loop tries again, and logs why it fails.
        }

        _isStarted = true;
        _ = Follow();
    }

    public async Task StopAsync(CancellationToken cancellationToken)
    {
        await _stopping.CancelAsync().ConfigureAwait(false);
        await Follow().ConfigureAwait(false);
        _opened.TrySetCanceled(_stopping.Token);
        if (Source is { } source)
        {
            await source.DisposeAsync().ConfigureAwait(false);
        }
    }

    public ValueTask DisposeAsync() => new(StopAsync(CancellationToken.None));

    public void Dispose() => StopAsync(CancellationToken.None).GetAwaiter().GetResult();

    /// <summary>Starts the loop that follows the cluster, unless it has been started, and returns it.</summary>
    private Task Follow()
    {
        lock (_starting)
        {
            return _following ??= new BackgroundLoop($"The cache of {prefix}", _logger, client.Options.TimeProvider,
                client.Denial).RunAsync(FollowAsync, _stopping.Token);
        }
    }

    /// <summary>
    /// Waits for the first read, and begins it if necessary. The caller may be the start of an earlier hosted service, for which
    /// the host waits before it starts this one.
    /// </summary>
    private Task<EtcdCache> AwaitSourceAsync(CancellationToken cancellation)
    {
        _ = Follow();
        return _opened.Task.WaitAsync(cancellation);
    }

    private async Task<EtcdCache> OpenAsync(CancellationToken cancellation)
    {
        await _opening.WaitAsync(cancellation).ConfigureAwait(false);
        try
        {
            if (Source is not { } source)
            {
                source = await EtcdCache.OpenAsync(client, KeyRange.Prefix(prefix), isOptional, cancellation)
                    .ConfigureAwait(false);
                CatchUp(source);
                _opened.TrySetResult(source);
            }

            return source;
        }
        finally
        {
            _opening.Release();
        }
    }

    private async Task FollowAsync(CancellationToken stopping)
    {
        EtcdCache source = await OpenAsync(stopping).ConfigureAwait(false);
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

    /// <exception cref="JsonException">The value is invalid. The exception quotes nothing of it.</exception>
    private T Decode(EtcdPair pair)
    {
        try
        {
            return pair.ReadJson(type) ?? throw new JsonException($"the value of {pair.KeyText} is null");
        }
        catch (Exception error) when (error is not JsonException)
        {
            // A constructor or a converter of the user's type has failed, and its message may quote the value.
            throw new JsonException($"the value of {pair.KeyText} at revision {pair.ModRevision} does not fit the type "
                + $"{typeof(T).Name}; ReadJson throws {error.GetType().Name} for it");
        }
    }

    private void Signal() =>
        Interlocked.Exchange(ref _changed, new(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();

    private InvalidOperationException NotStarted() =>
        new($"{Name} has not started yet. Add it before the hosted services that read it, or await LatestAsync");

    [LoggerMessage(1, LogLevel.Error, "The cache keeps the last valid value of {Key}, if it has seen one: {Reason}")]
    private partial void LogInvalid(string key, string reason);
}
