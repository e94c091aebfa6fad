namespace Quorate.Client;

/// <summary>
/// A key that stays in the cluster for as long as this process lives. It is attached to a lease. If an outage lasts longer than
/// the lease, the key is put again when the cluster is back.
/// </summary>
public sealed class EtcdRegistration : IAsyncDisposable
{
    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(250);

    private readonly EtcdClient _client;
    private readonly TimeSpan? _ttl;
    private readonly CancellationTokenSource _closing = new();
    private readonly SemaphoreSlim _putting = new(1, 1);
    private readonly Task _keeping;
    private EtcdSession _session;
    private EtcdBytes _value;

    private EtcdRegistration(EtcdClient client, EtcdBytes key, EtcdBytes value, TimeSpan? ttl, EtcdSession session)
    {
        (_client, Key, _value, _ttl, _session) = (client, key, value, ttl, session);
        _keeping = KeepAsync();
    }

    /// <summary>The key.</summary>
    public EtcdBytes Key { get; }

    /// <summary>Changes the value.</summary>
    /// <exception cref="EtcdException">
    /// The value could not be put now. It will be put if the key has to be registered again.
    /// </exception>
    public async Task UpdateAsync(EtcdBytes value, CancellationToken cancellation = default)
    {
        await _putting.WaitAsync(cancellation).ConfigureAwait(false);
        try
        {
            _value = value;
            await _client.PutAsync(Key, value, _session.LeaseId, cancellation).ConfigureAwait(false);
        }
        finally
        {
            _putting.Release();
        }
    }

    /// <summary>Deletes the key.</summary>
    public async ValueTask DisposeAsync()
    {
        await _closing.CancelAsync().ConfigureAwait(false);
        await _keeping.ConfigureAwait(false);
    }

    internal static async Task<EtcdRegistration> StartAsync(EtcdClient client, EtcdBytes key, EtcdBytes value, TimeSpan? ttl,
        CancellationToken cancellation) =>
        new(client, key, value, ttl, await PutAsync(client, key, value, ttl, cancellation).ConfigureAwait(false));

    private static async Task<EtcdSession> PutAsync(EtcdClient client, EtcdBytes key, EtcdBytes value, TimeSpan? ttl,
        CancellationToken cancellation)
    {
        EtcdSession session = await client.OpenSessionAsync(ttl, cancellation).ConfigureAwait(false);
        try
        {
            await client.PutAsync(key, value, session.LeaseId, cancellation).ConfigureAwait(false);
            return session;
        }
        catch
        {
            await session.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    private async Task KeepAsync()
    {
        while (!_closing.IsCancellationRequested)
        {
            using var either = CancellationTokenSource.CreateLinkedTokenSource(_session.Lost, _closing.Token);
            await Task.Delay(Timeout.Infinite, either.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!_closing.IsCancellationRequested)
            {
                await PutAgainAsync().ConfigureAwait(false);
            }
        }

        await _session.DisposeAsync().ConfigureAwait(false);
    }

    private async Task PutAgainAsync()
    {
        await _putting.WaitAsync().ConfigureAwait(false);
        try
        {
            EtcdSession lost = _session;
            _session = await PutAsync(_client, Key, _value, _ttl, _closing.Token).ConfigureAwait(false);
            _client.Connection.Log.RegisteredAgain(Key.ToString());
            _ = lost.DisposeAsync().AsTask();
        }
        catch (Exception error) when (error is EtcdException or OperationCanceledException)
        {
            // Try again after any error. Even a refused password may be accepted later, for example while it is being changed.
            _client.Connection.Log.NotRegistered(Key.ToString(), error.Message);
            await Task.Delay(s_pause, _client.Options.TimeProvider, _closing.Token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        catch (ObjectDisposedException)
        {
            // The client was disposed before the registration.
            await _closing.CancelAsync().ConfigureAwait(false);
        }
        finally
        {
            _putting.Release();
        }
    }
}
