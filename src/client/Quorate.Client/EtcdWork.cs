namespace Quorate.Client;

/// <summary>
/// One attempt of a transaction: the reads and writes of a function that runs in
/// <see cref="EtcdClient.TransactAsync{T}(Func{EtcdWork, Task{T}}, Isolation, CancellationToken)"/>. The writes are collected and
/// committed in one transaction when the function has returned. Later reads of the function see them. The function may use this
/// object from several tasks at once, and must await those tasks: a write after the function has returned throws
/// <see cref="InvalidOperationException"/>.
/// </summary>
public class EtcdWork
{
    private readonly Lock _lock = new();
    private readonly Isolation _isolation;
    private readonly Dictionary<EtcdBytes, EtcdPair?> _reads = [];
    private readonly Dictionary<EtcdBytes, Write> _writes = [];
    private readonly List<Condition> _required = [];
    private long _firstRevision;
    private bool _hasEnded;

    /// <param name="known">
    /// The result of the previous attempt's failed commit, with the current pairs of the keys that it had read; null if there is
    /// no such result.
    /// </param>
    internal EtcdWork(EtcdClient client, Isolation isolation, TransactionResult? known)
    {
        (Client, _isolation) = (client, isolation);
        foreach (EtcdPair pair in known?.Results.SelectMany(result => result.Pairs) ?? [])
        {
            Known[(EtcdBytes)pair.Key] = pair;
        }

        _firstRevision = known?.Revision ?? 0;
    }

    /// <summary>Creates an instance for mocking.</summary>
    protected EtcdWork()
    {
    }

    private EtcdClient Client => field ?? throw NotMockedErrors.NotOverridden(this);

    private Dictionary<EtcdBytes, EtcdPair?> Known { get; } = [];

    private bool SeesOneRevision => _isolation is Isolation.SerializableSnapshot or Isolation.Serializable;

    /// <summary>Reads the value of a key. Returns null if it does not exist.</summary>
    public virtual async Task<EtcdBytes?> GetAsync(EtcdBytes key, CancellationToken cancellation = default)
    {
        lock (_lock)
        {
            if (_writes.TryGetValue(key, out Write written))
            {
                return written.Value;
            }

            if (_reads.TryGetValue(key, out EtcdPair? read))
            {
                return ValueOf(read);
            }
        }

        EtcdPair? pair = Known.GetValueOrDefault(key) ?? await ReadAsync(key, cancellation).ConfigureAwait(false);
        lock (_lock)
        {
            // Another task may have read the same key meanwhile. The commit checks only one version of each key, so all readers
            // must get the version that was recorded first.
            _reads.TryAdd(key, pair);
            return ValueOf(_reads[key]);
        }

        static EtcdBytes? ValueOf(EtcdPair? pair) => pair is null ? (EtcdBytes?)null : (EtcdBytes)pair.Value;
    }

    /// <summary>Puts a value when the function has returned.</summary>
    /// <param name="lease">The lease to attach the key to; 0 for none.</param>
    public virtual void Put(EtcdBytes key, EtcdBytes value, long lease = 0) => Add(key, new Write(value, lease));

    /// <summary>Deletes a key when the function has returned.</summary>
    public virtual void Delete(EtcdBytes key) => Add(key, new Write(null, 0));

    /// <summary>
    /// Adds a condition to the commit, such as <see cref="EtcdLock.IsHeld"/>. If it is false then, nothing is written, and the
    /// transaction fails with <see cref="EtcdConditionException"/> instead of running again. The condition does not see the
    /// writes of the function.
    /// </summary>
    public virtual void Require(Condition condition)
    {
        ArgumentNullException.ThrowIfNull(condition);
        lock (_lock)
        {
            ThrowIfEnded();
            if (!_required.Contains(condition))
            {
                _required.Add(condition);
            }
        }
    }

    /// <summary>
    /// Commits the writes, unless another client has changed a key that the isolation level protects. In that case, at the two
    /// serializable levels, the result has the current pairs of all keys that were read, which saves the next attempt from
    /// reading them again.
    /// </summary>
    internal async Task<TransactionResult> CommitAsync(CancellationToken cancellation)
    {
        EtcdTransaction transaction;
        lock (_lock)
        {
            _hasEnded = true;
            transaction = ToTransaction();
        }

        TransactionResult result = await Client.CommitAsync(transaction, cancellation).ConfigureAwait(false);
        Condition? unmet = _required.Zip(result.Results).FirstOrDefault(each => each.Second.Inner is { Succeeded: false }).First;
        return unmet is null ? result : throw new EtcdConditionException(unmet);
    }

    private void Add(EtcdBytes key, Write write)
    {
        lock (_lock)
        {
            ThrowIfEnded();
            _writes[key] = write;
        }
    }

    private void ThrowIfEnded()
    {
        if (_hasEnded)
        {
            throw new InvalidOperationException("the function of this transaction has returned; it must await all its tasks");
        }
    }

    private EtcdTransaction ToTransaction()
    {
        List<Condition> conditions = [.. _required];
        if (_isolation != Isolation.ReadCommitted)
        {
            conditions.AddRange(_reads.Select(read =>
                Condition.ModRevision(read.Key, Comparison.Equal, read.Value?.ModRevision ?? 0)));
        }

        if (_isolation == Isolation.SerializableSnapshot && _firstRevision > 0)
        {
            conditions.AddRange(_writes.Keys.Where(key => !_reads.ContainsKey(key)).Select(key =>
                Condition.ModRevision(key, Comparison.Less, _firstRevision + 1)));
        }

        EtcdTransaction transaction = new EtcdTransaction().If([.. conditions]).Then([.. _writes.Select(write =>
            write.Value.Value is { } value ? Operation.Put(write.Key, value, write.Value.Lease) : Operation.Delete(write.Key))]);

        // If the commit fails, evaluate each required condition by itself in the same transaction. The results show whether a
        // requirement was false, which is an error, or only a key has changed, which causes another attempt.
        transaction = transaction.Else([.. _required.Select(each => Operation.Nested(new EtcdTransaction().If(each)))]);
        return SeesOneRevision ? transaction.Else([.. _reads.Keys.Select(key => Operation.Get(key))]) : transaction;
    }

    private async Task<EtcdPair?> ReadAsync(EtcdBytes key, CancellationToken cancellation)
    {
        // The read stays linearizable, which is the default, even if it names a revision. A serializable read could reach a
        // member that is behind and does not have that revision yet.
        var options = new RangeOptions { Revision = SeesOneRevision ? Volatile.Read(ref _firstRevision) : 0 };
        RangeResult read = await Client.RangeAsync(key, options, cancellation).ConfigureAwait(false);
        long first = Interlocked.CompareExchange(ref _firstRevision, read.Revision, 0);
        if (SeesOneRevision && options.Revision == 0 && first != 0 && first != read.Revision)
        {
            // All reads must see one revision, and a concurrent first read has chosen a different one. Read again at that
            // revision.
            return await ReadAsync(key, cancellation).ConfigureAwait(false);
        }

        return read.Pairs.Count > 0 ? read.Pairs[0] : null;
    }

    /// <param name="Value">The new value; null to delete the key.</param>
    private readonly record struct Write(EtcdBytes? Value, long Lease);
}
