using System.Globalization;

namespace Quorate.Client;

/// <summary>
/// The keys of those who hold a lock or a leadership or wait for it, in the order of their creation revisions. Each key is
/// attached to a lease, and is normally called NAME/LEASE: the lock's name and the lease's id in hexadecimal. etcd's clients in
/// other languages use the same keys (spec 03 §7.1), so all of them wait for each other.
/// </summary>
/// <remarks>
/// <para>
/// An entry holds the lock when fewer than <c>MaxHolders</c> blocking entries are older than it. A new key always gets a higher
/// creation revision than all existing ones, so the set of older entries can only shrink. An entry that has once seen itself at
/// the front therefore stays there until its own key is deleted, and two entries of an exclusive lock cannot both be at the
/// front.
/// </para>
/// <para>
/// The older entries are read in a linearizable transaction that also checks that the entry's own key still exists. Without that
/// check, an entry whose lease had expired could find nobody ahead of it and take the lock together with its successor.
/// </para>
/// </remarks>
internal sealed class LockQueue
{
    private const int LimitGrowth = 16;

    public LockQueue(string name)
    {
        ArgumentNullException.ThrowIfNull(name);
        (Name, Range) = (name, KeyRange.Prefix(name + "/"));
    }

    public string Name { get; }

    /// <summary>
    /// The prefix NAME/, under which the entries are. It may also contain keys that are not entries; see <c>IsEntry</c>.
    /// </summary>
    public KeyRange Range { get; }

    /// <summary>The number of entries that may hold the lock at once. It is more than one for a semaphore.</summary>
    public int MaxHolders { get; init; } = 1;

    /// <summary>
    /// If set, a new entry waits only for older entries with this value, as a reader waits only for writers. With null, it waits
    /// for all older entries.
    /// </summary>
    public EtcdBytes? BlockingValue { get; init; }

    /// <summary>
    /// Whether every key in the range counts as an entry, as in etcd's own client. By default, keys without a lease and those of
    /// nested names such as NAME/OTHER are ignored.
    /// </summary>
    public bool CountsAllKeys { get; init; }

    public string KeyOf(long lease) => lease < 0 ? string.Create(CultureInfo.InvariantCulture, $"{Name}/-{(ulong)-lease:x}")
        : string.Create(CultureInfo.InvariantCulture, $"{Name}/{lease:x}");

    /// <summary>
    /// Whether a key in the range belongs to a holder or a waiter of this lock. Unless <c>CountsAllKeys</c> is set, a key without
    /// a lease does not, nor does an entry of another lock with a nested name such as NAME/OTHER.
    /// </summary>
    public bool IsEntry(EtcdPair pair) =>
        CountsAllKeys || (pair.Lease != 0 && !pair.Key.Span[Range.Key.Length..].Contains((byte)'/'));

    /// <summary>Reads the oldest entry. It is null if the queue is empty.</summary>
    public async Task<(EtcdPair? Entry, long Revision)> ReadFirstAsync(EtcdClient client, CancellationToken cancellation)
    {
        for (long limit = 1; ; limit *= LimitGrowth)
        {
            var oldest = new RangeOptions { SortBy = SortField.CreateRevision, Limit = limit };
            RangeResult read = await client.RangeAsync(Range, oldest, cancellation).ConfigureAwait(false);
            EtcdPair? first = read.Pairs.FirstOrDefault(IsEntry);
            if (first is not null || read.Pairs.Count < limit)
            {
                return (first, read.Revision);
            }
        }
    }

    /// <summary>
    /// Reads which older entries keep an entry from holding the lock. Returns null if the entry's own key no longer exists.
    /// </summary>
    /// <returns>
    /// The revision of the read, and the <see cref="MaxHolders"/> blocking keys directly before the entry. The set is null if the
    /// entry holds the lock. The entry cannot get the lock while all of these keys exist, so other deletions need not wake it.
    /// </returns>
    public async Task<(SortedSet<EtcdBytes>? Blocking, long Revision)?> ReadBlockingAsync(EtcdClient client, string key,
        long created, CancellationToken cancellation)
    {
        for (long limit = MaxHolders; ; limit *= LimitGrowth)
        {
            // The read includes the values, because etcd 3.7 omits the leases if it omits the values.
            var newest = new RangeOptions { SortBy = SortField.CreateRevision, Descending = true, Limit = limit };
            Operation earlier = Operation.Get(Range, newest with { MaxCreateRevision = created - 1 });
            TransactionResult read = await client.CommitAsync(new EtcdTransaction()
                .If(Condition.CreateRevision(key, Comparison.Equal, created)).Then(earlier), cancellation).ConfigureAwait(false);
            if (!read.Succeeded)
            {
                return null;
            }

            IReadOnlyList<EtcdPair> pairs = read.Results[0].Pairs;
            SortedSet<EtcdBytes> blocking = [.. pairs.Where(IsBlocking).Take(MaxHolders).Select(pair => (EtcdBytes)pair.Key)];
            if (blocking.Count == MaxHolders)
            {
                return (blocking, read.Revision);
            }

            if (pairs.Count < limit)
            {
                return (null, read.Revision);
            }
        }
    }

    private bool IsBlocking(EtcdPair pair) =>
        IsEntry(pair) && (BlockingValue is not { } value || pair.Value.Span.SequenceEqual(value.Memory.Span));
}
