using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Quorate.Client;

namespace Quorate.Extensions.Configuration;

/// <summary>
/// Reads the settings when the program starts, and then watches them. The watch survives outages of any length, and exceptions
/// thrown by the callbacks that subscribe to changes.
/// </summary>
internal sealed class EtcdConfigurationProvider : ConfigurationProvider, IClusterCopy, IDisposable
{
    private const string Category = "Quorate.Extensions.Configuration";

    private readonly EtcdConfigurationSource _source;
    private readonly CancellationTokenSource _closing = new();
    private readonly EtcdClient _client;
    private readonly EtcdBytes _prefix;
    private readonly BackgroundLoop _loop;
    private readonly SettingsParser _names;
    private readonly Lock _writing = new();

    /// <summary>The settings from the state file or from <see cref="Set"/>, which last until the cluster's next view.</summary>
    private readonly Dictionary<string, SettingsTable.Entry> _temporary = new(StringComparer.OrdinalIgnoreCase);
    private volatile SettingsTable _settings = SettingsTable.Empty;

    /// <summary>The cache that the settings last came from; null if the cluster has not been read yet.</summary>
    private volatile EtcdCache? _cache;
    private Task? _following;
    private bool _hasStarted;
    private volatile bool _isNotifying;
    private int _isDisposed;

    /// <exception cref="InvalidOperationException">The source has no address of a cluster.</exception>
    public EtcdConfigurationProvider(EtcdConfigurationSource source)
    {
        _source = source;
        _prefix = source.Prefix;
        EtcdClientOptions options = source.Client
            ?? throw new InvalidOperationException("the source of settings has no address of an etcd cluster");
        _client = new EtcdClient(options.LoggerFactory is NullLoggerFactory
            ? options with { LoggerFactory = new StandardErrorLogger(Category) } : options);
        ILogger logger = _client.Options.LoggerFactory.CreateLogger(Category);
        _loop = new BackgroundLoop($"The reloading of the settings {source.Prefix}", logger, _client.Options.TimeProvider);
        _names = new SettingsParser(logger);
    }

    public string Name => $"the configuration from {_source.Prefix}";

    public EtcdClientOptions ClientOptions => _client.Options;

    /// <summary>Settings that are not meant to be reloaded count as current once they have been read from the cluster.</summary>
    public bool IsCurrent => _cache is { } cache && (cache.IsCurrent || !_source.ReloadOnChange);

    public IReadOnlyCollection<string> BadKeys => [.. _names.Malformed.Keys];

    /// <summary>Blocks until the settings are known, because services that start next may need them.</summary>
    /// <exception cref="EtcdException">
    /// The user may not read the keys; or the cluster has no answer or no room for the read, the source is not optional, and
    /// there is no readable state file.
    /// </exception>
    /// <exception cref="InvalidDataException">A value is malformed JSON, and the source is not optional.</exception>
    public override void Load() => Task.Run(LoadAsync).GetAwaiter().GetResult();

    public override bool TryGet(string key, out string? value) => _settings.TryGet(key, out value);

    public override IEnumerable<string> GetChildKeys(IEnumerable<string> earlierKeys, string? parentPath) =>
        [.. _settings.ChildrenOf(parentPath).Concat(earlierKeys).Order(ConfigurationKeyComparer.Instance)];

    public override void Set(string key, string? value)
    {
        lock (_writing)
        {
            SettingsTable.Entry[] entry = [_temporary[key] = new(key, Key: null, value)];
            _settings = _settings.With(removed: entry, added: entry);
        }
    }

    public override string ToString() =>
        $"{nameof(EtcdConfigurationProvider)} for '{_source.Prefix}'{(_source.Optional ? " (Optional)" : "")}";

    public void Dispose()
    {
        if (Interlocked.Exchange(ref _isDisposed, 1) == 0)
        {
            _closing.Cancel();
            Task closed = Task.Run(async () =>
            {
                await (_following ?? Task.CompletedTask).ConfigureAwait(false);
                await _client.DisposeAsync().ConfigureAwait(false);
            });

            // Do not wait while subscribers are being notified. The caller may be one of them, and the reloading loop
            // (_following) waits for it to return, so waiting for that loop would deadlock.
            if (!_isNotifying)
            {
                closed.GetAwaiter().GetResult();
            }
        }
    }

    private async Task LoadAsync()
    {
        if (_following is not null)
        {
            // The watch is already running, so this is a later call, from IConfigurationRoot.Reload. The watch keeps the settings
            // up to date, so there is nothing to do.
            return;
        }

        Dictionary<string, string?>? known = _names.Saved = _source.StateFile is { } file ? StateFile.Read(file) : null;
        EtcdCache? cache = null;
        try
        {
            bool isOptional = _source.Optional || known is not null;
            cache = await EtcdCache.OpenAsync(_client, KeyRange.Prefix(_prefix), isOptional, _closing.Token)
                .ConfigureAwait(false);
            Apply(cache.Current, isFirst: true);
            _cache = cache;
        }
        catch (InvalidDataException) when (cache is not null)
        {
            await cache.DisposeAsync().ConfigureAwait(false);
            throw;
        }
        catch (EtcdException error) when (EtcdCache.IsUnavailable(error))
        {
            if (known is not null)
            {
                known.ToList().ForEach(each => Set(each.Key, each.Value));
            }
            else if (!_source.Optional)
            {
                throw new EtcdException(error.Code, error.Detail, error)
                {
                    Description = $"the settings {_source.Prefix} cannot be read: {error.Message}",
                };
            }
        }

        _hasStarted = true;
        if (_source.ReloadOnChange)
        {
            _following = _loop.RunAsync(closing => FollowAsync(Interlocked.Exchange(ref cache, null), closing), _closing.Token);
        }
        else if (cache is not null)
        {
            await cache.DisposeAsync().ConfigureAwait(false);
        }
    }

    /// <param name="cache">
    /// The cache that the first load has opened; null to open a new one, which reads the settings again.
    /// </param>
    private async Task FollowAsync(EtcdCache? cache, CancellationToken closing)
    {
        cache ??= await EtcdCache.OpenAsync(_client, KeyRange.Prefix(_prefix), isOptional: true, closing).ConfigureAwait(false);
        await using (cache.ConfigureAwait(false))
        {
            await foreach (CacheView view in cache.ViewsAsync(closing).ConfigureAwait(false))
            {
                bool hasChanged = Apply(view, isFirst: false);
                _cache = cache;
                if (hasChanged)
                {
                    _isNotifying = true;
                    _loop.Try("a subscriber to changes", Notify);
                    _isNotifying = false;
                }
            }
        }

        throw new OperationCanceledException("the watch has ended");
    }

    /// <summary>Runs the subscribers. An error that quotes a setting's value, as the binder's do, is replaced.</summary>
    private void Notify()
    {
        try
        {
            OnReload();
        }
        catch (Exception error)
        {
            string text = error.ToString();
            string[] quoted = [.. _settings.ToDictionary()
                .Where(each => each.Value?.Length > 0 && text.Contains($"'{each.Value}'", StringComparison.Ordinal))
                .Select(each => each.Key)];
            if (quoted.Length == 0)
            {
                throw;
            }

            throw new InvalidDataException($"{error.GetBaseException().GetType().Name} for the value of "
                + $"{string.Join(" or ", quoted)}; the message is withheld, because it quotes that value");
        }
    }

    /// <param name="isFirst">
    /// Whether this is the first load. The state file may then be out of date, so it is written even if the settings have not
    /// changed.
    /// </param>
    /// <returns>False if the settings have not changed.</returns>
    /// <exception cref="InvalidDataException">The program is starting, and needs a value that is malformed.</exception>
    private bool Apply(CacheView view, bool isFirst)
    {
        (List<SettingsTable.Entry> removed, List<SettingsTable.Entry> added) = _names.ChangesTo(view, _source.Prefix);
        SettingsTable before, after;
        lock (_writing)
        {
            removed.AddRange(_temporary.Values);
            _temporary.Clear();
            before = _settings;
            _settings = after = before.With(removed, added);
        }

        if (!_hasStarted && !_source.Optional && _names.Malformed.Count > 0)
        {
            string keys = string.Join(", ", _names.Malformed.Select(each => $"{each.Key} (line {each.Value})"));
            throw new InvalidDataException($"the settings {_source.Prefix} cannot be read: malformed JSON in {keys}");
        }

        bool hasChanged = removed.Concat(added).Any(each =>
            before.TryGet(each.Name, out string? old) != after.TryGet(each.Name, out string? value) || old != value);
        if (_source.StateFile is { } file && (hasChanged || isFirst))
        {
            _loop.Try($"writing {file}", () => StateFile.Write(file, after.ToDictionary()));
        }

        return hasChanged;
    }
}
