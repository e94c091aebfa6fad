using System.Runtime.CompilerServices;

namespace Quorate.Client;

/// <summary>
/// Overloads that take a cancellation token in the place of the optional arguments, as in
/// <c>PutAsync(key, value, cancellation)</c>. If a call matches both, the compiler prefers the full method.
/// </summary>
public partial class EtcdClient
{
    private const int LowPriority = -1;

    /// <inheritdoc cref="PutAsync(EtcdBytes, EtcdBytes, long, CancellationToken)"/>
    [OverloadResolutionPriority(LowPriority)]
    public virtual Task<long> PutAsync(EtcdBytes key, EtcdBytes value, CancellationToken cancellation) =>
        PutAsync(key, value, 0, cancellation);

    /// <inheritdoc cref="RangeAsync(KeyRange, RangeOptions?, CancellationToken)"/>
    [OverloadResolutionPriority(LowPriority)]
    public virtual Task<RangeResult> RangeAsync(KeyRange range, CancellationToken cancellation) =>
        RangeAsync(range, null, cancellation);

    /// <inheritdoc cref="ReadAllAsync(KeyRange, int, long, CancellationToken)"/>
    [OverloadResolutionPriority(LowPriority)]
    public virtual IAsyncEnumerable<EtcdPair> ReadAllAsync(KeyRange range, CancellationToken cancellation) =>
        ReadAllAsync(range, cancellation: cancellation, pageSize: 1000);

    /// <inheritdoc cref="CompactAsync(long, bool, CancellationToken)"/>
    [OverloadResolutionPriority(LowPriority)]
    public virtual Task CompactAsync(long revision, CancellationToken cancellation) =>
        CompactAsync(revision, false, cancellation);

    /// <inheritdoc cref="WatchAsync(KeyRange, WatchOptions?, CancellationToken)"/>
    [OverloadResolutionPriority(LowPriority)]
    public virtual IAsyncEnumerable<WatchBatch> WatchAsync(KeyRange range, CancellationToken cancellation) =>
        WatchAsync(range, null, cancellation);

    /// <inheritdoc cref="StartWatchAsync(KeyRange, WatchOptions?, CancellationToken)"/>
    [OverloadResolutionPriority(LowPriority)]
    public virtual Task<EtcdWatch> StartWatchAsync(KeyRange range, CancellationToken cancellation) =>
        StartWatchAsync(range, null, cancellation);

    /// <inheritdoc cref="ReadAndWatchAsync(KeyRange, WatchOptions?, CancellationToken)"/>
    [OverloadResolutionPriority(LowPriority)]
    public virtual Task<EtcdWatch> ReadAndWatchAsync(KeyRange range, CancellationToken cancellation) =>
        ReadAndWatchAsync(range, null, cancellation);

    /// <inheritdoc cref="GrantLeaseAsync(TimeSpan, long, CancellationToken)"/>
    [OverloadResolutionPriority(LowPriority)]
    public virtual Task<LeaseInfo> GrantLeaseAsync(TimeSpan ttl, CancellationToken cancellation) =>
        GrantLeaseAsync(ttl, 0, cancellation);

    /// <inheritdoc cref="GetLeaseAsync(long, bool, CancellationToken)"/>
    [OverloadResolutionPriority(LowPriority)]
    public virtual Task<LeaseInfo?> GetLeaseAsync(long id, CancellationToken cancellation) =>
        GetLeaseAsync(id, false, cancellation);

    /// <inheritdoc cref="OpenSessionAsync(TimeSpan?, CancellationToken)"/>
    [OverloadResolutionPriority(LowPriority)]
    public virtual Task<EtcdSession> OpenSessionAsync(CancellationToken cancellation) => OpenSessionAsync(null, cancellation);

    /// <inheritdoc cref="LockAsync(string, TimeSpan?, CancellationToken)"/>
    [OverloadResolutionPriority(LowPriority)]
    public virtual Task<EtcdLock> LockAsync(string name, CancellationToken cancellation) => LockAsync(name, null, cancellation);

    /// <inheritdoc cref="TryLockAsync(string, TimeSpan?, CancellationToken)"/>
    [OverloadResolutionPriority(LowPriority)]
    public virtual Task<EtcdLock?> TryLockAsync(string name, CancellationToken cancellation) =>
        TryLockAsync(name, null, cancellation);

    /// <inheritdoc cref="RegisterAsync(EtcdBytes, EtcdBytes, TimeSpan?, CancellationToken)"/>
    [OverloadResolutionPriority(LowPriority)]
    public virtual Task<EtcdRegistration> RegisterAsync(EtcdBytes key, EtcdBytes value, CancellationToken cancellation) =>
        RegisterAsync(key, value, null, cancellation);

    /// <inheritdoc cref="TransactAsync{T}(Func{EtcdWork, Task{T}}, Isolation, CancellationToken)"/>
    [OverloadResolutionPriority(LowPriority)]
    public virtual Task<T> TransactAsync<T>(Func<EtcdWork, Task<T>> work, CancellationToken cancellation) =>
        TransactAsync(work, Isolation.SerializableSnapshot, cancellation);

    /// <inheritdoc cref="TransactAsync(Func{EtcdWork, Task}, Isolation, CancellationToken)"/>
    [OverloadResolutionPriority(LowPriority)]
    public virtual Task TransactAsync(Func<EtcdWork, Task> work, CancellationToken cancellation) =>
        TransactAsync(work, Isolation.SerializableSnapshot, cancellation);

    /// <inheritdoc cref="HashKeysAsync(long, CancellationToken)"/>
    [OverloadResolutionPriority(LowPriority)]
    public virtual Task<KeyHash> HashKeysAsync(CancellationToken cancellation) => HashKeysAsync(0, cancellation);

    /// <inheritdoc cref="DefragmentAsync(TimeSpan?, CancellationToken)"/>
    [OverloadResolutionPriority(LowPriority)]
    public virtual Task DefragmentAsync(CancellationToken cancellation) => DefragmentAsync(null, cancellation);

    /// <inheritdoc cref="PromoteMemberAsync(ulong, bool, CancellationToken)"/>
    [OverloadResolutionPriority(LowPriority)]
    public virtual Task PromoteMemberAsync(ulong id, CancellationToken cancellation) =>
        PromoteMemberAsync(id, false, cancellation);

    /// <inheritdoc cref="PromoteMemberAsync(string, bool, CancellationToken)"/>
    [OverloadResolutionPriority(LowPriority)]
    public virtual Task PromoteMemberAsync(string member, CancellationToken cancellation) =>
        PromoteMemberAsync(member, false, cancellation);
}
