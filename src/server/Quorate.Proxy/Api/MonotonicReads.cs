using Grpc.Core;
using Quorate.Client;
using Quorate.Protocol;

namespace Quorate.Proxy.Api;

/// <summary>
/// For --experimental-serializable-ordering: keeps serializable reads from returning an older revision than the proxy has
/// returned before they began. Without the flag, every answer is accepted. It is thread-safe.
/// </summary>
internal sealed class MonotonicReads(EtcdClient client)
{
    private const int MaxAttempts = 50;

    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(20);

    private readonly Lock _lock = new();
    private long _revision;

    public bool IsEnabled { get; } = client.Options.NeverReadsBackwards;

    /// <summary>
    /// The lowest revision that a serializable read may return if it begins now; always 0 unless <see cref="IsEnabled"/>.
    /// </summary>
    public long Minimum => Volatile.Read(ref _revision);

    /// <summary>
    /// Raises <see cref="Minimum"/> to the revision of an answer, if the ordering is enabled. Call it before the answer is sent,
    /// so that the client's next read cannot be older.
    /// </summary>
    public void Record(ResponseHeader? header)
    {
        if (IsEnabled && header?.Revision > Minimum)
        {
            lock (_lock)
            {
                Volatile.Write(ref _revision, Math.Max(_revision, header.Revision));
            }
        }
    }

    /// <summary>Makes a call and records its revision. A serializable read is repeated while its answer is too old.</summary>
    /// <exception cref="RpcException">The call failed, or no member has reached <see cref="Minimum"/> in time.</exception>
    public async Task<T> CallAsync<T>(Func<Task<T>> call, Func<T, ResponseHeader?> headerOf, bool isSerializable,
        CancellationToken cancellation)
    {
        // Fix the minimum before the first attempt. If it rose with the answers that other calls get meanwhile, this read might
        // never be recent enough under a steady load of writes.
        long minimum = isSerializable ? Minimum : 0;
        for (int attempt = 1; ; attempt++)
        {
            T answer = await call().ConfigureAwait(false);
            ResponseHeader? header = headerOf(answer);
            if ((header?.Revision ?? 0) >= minimum)
            {
                Record(header);
                return answer;
            }

            if (attempt == MaxAttempts)
            {
                throw new RpcException(new Status(StatusCode.Unavailable,
                    $"grpc-proxy: no member has reached revision {minimum}, which this proxy has already returned"));
            }

            await Task.Delay(s_pause, client.Options.TimeProvider, cancellation).ConfigureAwait(false);
        }
    }
}
