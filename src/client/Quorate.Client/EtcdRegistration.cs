using Quorate.Client.Connections;
using Quorate.Client.Leasing;

namespace Quorate.Client;

/// <summary>
/// A key that stays in the cluster until this object is disposed or the process ends. The key is attached to a lease. It is put
/// again if somebody deletes it, and after an outage that lasted longer than the lease. If another client overwrites it, it is
/// left to that client until it is deleted, so that two processes with the same key do not take it from each other without end.
/// </summary>
public class EtcdRegistration : IAsyncDisposable
{
    /// <summary>
    /// After this many conflicts with other clients' writes, a put stops trying and leaves the key to those clients.
    /// </summary>
    private const int MostConflicts = 5;

    /// <summary>If a key that was put again is lost within this time, the next put waits, longer each time.</summary>
    private static readonly TimeSpan s_shortLife = TimeSpan.FromSeconds(5);

    private readonly TimeSpan? _ttl;
    private readonly CancellationTokenSource _closing = new();
    private readonly SemaphoreSlim _putting = new(1, 1);
    private Task _keeping = Task.CompletedTask;
    private EtcdBytes _value;

    /// <summary>
    /// Whether the last successful put showed that the user may write the key but not read it. Such a key is put without a
    /// condition and cannot be watched.
    /// </summary>
    private bool _isWriteOnly;

    /// <summary>Creates an instance for mocking.</summary>
    protected EtcdRegistration()
    {
    }

    private EtcdRegistration(EtcdClient client, EtcdBytes key, EtcdBytes value, TimeSpan? ttl) =>
        (Client, Key, _value, _ttl) = (client, key, value, ttl);

    /// <summary>The key.</summary>
    public virtual EtcdBytes Key { get; }

    private EtcdClient Client => field ?? throw NotMockedErrors.NotOverridden(this);

    private LeasedKey Leased { get => field ?? throw NotMockedErrors.NotOverridden(this); set; }

    /// <summary>Changes the value.</summary>
    /// <exception cref="EtcdException">
    /// The value could not be put now. It will be put if the key has to be registered again.
    /// </exception>
    public virtual async Task UpdateAsync(EtcdBytes value, CancellationToken cancellation = default)
    {
        await _putting.WaitAsync(cancellation).ConfigureAwait(false);
        try
        {
            _value = value;
            await PutAsync(Leased, cancellation).ConfigureAwait(false);
        }
        finally
        {
            _putting.Release();
        }
    }

    /// <summary>
    /// Ends the registration and revokes its lease, which deletes the key unless another client has overwritten it.
    /// </summary>
    public virtual async ValueTask DisposeAsync()
    {
        await _closing.CancelAsync().ConfigureAwait(false);
        await _keeping.ConfigureAwait(false);
    }

    internal static async Task<EtcdRegistration> StartAsync(EtcdClient client, EtcdBytes key, EtcdBytes value, TimeSpan? ttl,
        CancellationToken cancellation)
    {
        var registration = new EtcdRegistration(client, key, value, ttl);
        await registration.RegisterAsync(cancellation).ConfigureAwait(false);
        registration._keeping = registration.RunAsync();
        return registration;
    }

    private async Task RunAsync()
    {
        using var over = CancellationTokenSource.CreateLinkedTokenSource(_closing.Token, Client.Connection.Leases.Closing);
        await Client.CreateLoop($"The registration of {Key}").RunAsync(KeepAsync, over.Token).ConfigureAwait(false);
        await Leased.Session.DisposeAsync().ConfigureAwait(false);
    }

    private async Task KeepAsync(CancellationToken cancellation)
    {
        TimeProvider time = Client.Options.TimeProvider;
        var backoff = new Backoff(time);
        for (long? putAgain = null; ; putAgain = time.GetTimestamp())
        {
            LeasedKey lost = Leased;
            await WaitForLossAsync(lost, cancellation).ConfigureAwait(false);
            if (putAgain is { } last && time.GetElapsedTime(last) < s_shortLife)
            {
                await backoff.PauseAsync(cancellation).ConfigureAwait(false);
            }
            else
            {
                backoff = new Backoff(time);
            }

            await RegisterAsync(cancellation).ConfigureAwait(false);

            // Revoke the old lease only after the new put. The key may still have been attached to the old lease, and an earlier
            // revocation would have deleted it for a moment.
            _ = lost.Session.DisposeAsync().AsTask();
            Client.Connection.Log.RegisteredAgain(Key.ToString());
        }
    }

    private async Task WaitForLossAsync(LeasedKey key, CancellationToken cancellation)
    {
        using var either = CancellationTokenSource.CreateLinkedTokenSource(key.Session.Lost, cancellation);
        try
        {
            // The key is lost if it is missing. It also counts as lost if it has this lease but another creation revision (IsOwn
            // is false): it was deleted then, and a late put has brought it back.
            await (_isWriteOnly ? Task.Delay(Timeout.Infinite, either.Token) : key.WaitUntilAsync(
                pair => pair is null || (pair.Lease == key.Session.LeaseId && !key.IsOwn(pair)), either.Token))
                .ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (either.IsCancellationRequested)
        {
            cancellation.ThrowIfCancellationRequested();
        }
    }

    /// <summary>Puts the key with a new lease. If that fails, the lease is revoked, so that a late put is refused.</summary>
    private async Task RegisterAsync(CancellationToken cancellation)
    {
        var key = new LeasedKey(await Client.OpenSessionAsync(_ttl, cancellation).ConfigureAwait(false), Key);
        await _putting.WaitAsync(CancellationToken.None).ConfigureAwait(false);
        try
        {
            await PutAsync(key, cancellation).ConfigureAwait(false);
            Leased = key;
        }
        catch
        {
            await key.Session.DisposeAsync().ConfigureAwait(false);
            throw;
        }
        finally
        {
            _putting.Release();
        }
    }

    private async Task PutAsync(LeasedKey key, CancellationToken cancellation)
    {
        try
        {
            int conflicts = 0;
            await key.PutAsync(_value, _ => ++conflicts < MostConflicts, read: null, cancellation).ConfigureAwait(false);
            _isWriteOnly = false;
        }
        catch (EtcdException error) when (error.Is(ErrorTraits.Denied))
        {
            await Client.PutAsync(Key, _value, key.Session.LeaseId, cancellation).ConfigureAwait(false);
            _isWriteOnly = true;
        }
    }
}
