using System.Globalization;
using System.Runtime.InteropServices;
using Google.Protobuf;
using Quorate.Fairness;
using Quorate.Mvcc;
using Quorate.Mvcc.Backing;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using Quorate.Protocol.Observing;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Server.Recording;

/// <summary>
/// Finds the locks and elections among the keys that have leases. Before each key it awaits a turn from the fair scheduler, so
/// that a long scan does not hold up other callers.
/// </summary>
/// <param name="mayRead">
/// Whether the caller may read a range. A lock is listed only if all its keys are readable, because a partial queue could show
/// the wrong holder.
/// </param>
/// <param name="onlyUser">The only user whose name the caller may learn; null for all.</param>
internal sealed class LockAndElectionFinder(Member member, Func<ByteString, ByteString, bool> mayRead, string? onlyUser, Job job,
    CancellationToken cancellation)
{
    public const int MaxResponseBytes = 1_000_000;

    /// <summary>The bytes of memory to reserve before a scan, for each key that has a lease.</summary>
    public const int BytesPerKey = 32;

    private const int MaxContenders = 20;
    private const int MaxValue = 256;

    public async Task<LockListResponse> RunAsync()
    {
        Dictionary<byte[], List<byte[]>> queues = new(ByteOrder.Instance);
        foreach ((byte[] key, long lease) in member.Leases.LeasedKeys())
        {
            await job.TurnAsync();
            cancellation.ThrowIfCancellationRequested();
            if (PrefixOf(key, lease) is { } prefix)
            {
                (CollectionsMarshal.GetValueRefOrAddDefault(queues, prefix, out _) ??= new(1)).Add(key);
            }
        }

        var response = new LockListResponse();
        long size = 0;
        foreach (byte[] prefix in queues.Keys.Order(ByteOrder.Instance))
        {
            await job.TurnAsync();
            if (!mayRead(ByteString.CopyFrom(prefix), ByteString.CopyFrom(KeyRanges.EndOfPrefix(prefix))))
            {
                continue;
            }

            if (size + ((long)MaxContenders * prefix.Length) > MaxResponseBytes)
            {
                response.OmittedLocks++;
            }
            else if (await ReadAsync(prefix, queues[prefix]).ConfigureAwait(false) is { Contenders.Count: > 0 } state)
            {
                response.Locks.Add(state);
                size += state.CalculateSize();
            }
        }

        return response;
    }

    /// <summary>
    /// Returns NAME/ if the key has the form NAME/ID, where ID is the key's own lease in hexadecimal, as the keys of locks and
    /// elections do. Returns null for any other key. Go clients write a negative ID with a minus sign.
    /// </summary>
    private static byte[]? PrefixOf(byte[] key, long lease)
    {
        int length = key.AsSpan().LastIndexOf((byte)'/') + 1;
        bool hasSign = key.AsSpan(length) is [(byte)'-', ..];
        ReadOnlySpan<byte> digits = key.AsSpan(hasSign ? length + 1 : length);
        return length > 0 && long.TryParse(digits, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out long id)
            && (hasSign ? -id : id) == lease ? key[..length] : null;
    }

    private async Task<LockState> ReadAsync(byte[] prefix, List<byte[]> keys)
    {
        var state = new LockState { Name = ByteString.CopyFrom(prefix.AsSpan(..^1)) };
        var oldest = new PriorityQueue<KeyValue, long>();
        foreach (byte[] key in keys)
        {
            await job.TurnAsync();
            cancellation.ThrowIfCancellationRequested();
            using RangeResult read = member.Keyspace.Range(new RangeRequest { Key = ByteString.CopyFrom(key) });
            if (read.ToResponse().Kvs is [var pair])
            {
                pair.Value = ByteString.CopyFrom(pair.Value.Span[..Math.Min(pair.Value.Length, MaxValue)]);
                oldest.Enqueue(pair, -pair.CreateRevision);
            }

            if (oldest.Count > MaxContenders)
            {
                oldest.Dequeue();
                state.OmittedContenders++;
            }
        }

        state.Contenders.Add(oldest.UnorderedItems.Select(each => each.Element).OrderBy(each => each.CreateRevision));
        state.Users.Add(state.Contenders.Select(each => member.Leases.Owners.OwnerOf(each.Lease))
            .Select(user => onlyUser is null || user == onlyUser ? CallSubjectText.Truncate(user) : ""));
        return state;
    }
}
