using System.Runtime.CompilerServices;
using Google.Protobuf;
using Quorate.Admin.Exports;
using Quorate.Admin.Plans;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Protocol.KeyValues;

namespace Quorate.Etcdctl.Commands;

/// <summary>
/// Deletes the keys at the destination of a mirror that its source lacks, by the rules of "import --delete". A mirror writes no
/// leases, so a key with one belongs to a program at the destination, and stays. So does a key that is written meanwhile.
/// </summary>
internal sealed class MirrorPruner(EtcdClient source, EtcdClient destination, MirroredKeys keys, TextWriter messages)
{
    private readonly LivePrefixClient _source = new(source, keys.From);
    private readonly LivePrefixClient _destination = new(destination, keys.To);
    private long _deleted;
    private long _kept;

    /// <summary>Returns the revision of the source with which the destination was compared.</summary>
    /// <param name="mayDeleteAll">Whether the destination prefix may be empty.</param>
    /// <exception cref="CommandException">The prefixes seem to be mistaken, and nothing was deleted.</exception>
    public async Task<long> PruneAsync(bool mayDeleteAll)
    {
        // The destination is read first. If both turn out to be one cluster, no new key then seems to be missing at the source.
        long there = (await _destination.ReadHeadAsync(default).ConfigureAwait(false)).Revision;
        long here = (await _source.ReadHeadAsync(default).ConfigureAwait(false)).Revision;
        if (await FindMistakeAsync(here, mayDeleteAll).ConfigureAwait(false) is { } mistake)
        {
            throw CommandException.BadArguments(mistake);
        }

        var writer = new PlanWriter(_destination, newLeaseTtl: null, Count);
        await writer.WriteAsync(PlanAsync(here, there, default), default).ConfigureAwait(false);
        await messages.WriteLineAsync($"Deleted {ValueText.Keys(_deleted)} at the destination, which was at revision {there}."
            + (_kept == 0 ? "" : $" Kept {ValueText.Keys(_kept)} that a program there has leased or just written."))
            .ConfigureAwait(false);
        return here;
    }

    private void Count(PlanStep step)
    {
        if (step.Writes)
        {
            _deleted++;
        }
        else
        {
            _kept++;
        }
    }

    private async Task<string?> FindMistakeAsync(long revision, bool mayDeleteAll)
    {
        (long all, _, long longer) = await _source.CountAsync(ByteString.CopyFromUtf8("/"), revision, default)
            .ConfigureAwait(false);
        if (all == 0)
        {
            return "--delete refuses a source without keys: check --prefix and --endpoints";
        }

        bool isNested = keys.From != keys.To
            && (keys.From.Span.StartsWith(keys.To.Span) || keys.To.Span.StartsWith(keys.From.Span));
        if (isNested && _source.ClusterId == _destination.ClusterId)
        {
            return "--delete could delete keys of the source, because both clusters have one ID, and the prefixes overlap";
        }

        return PrefixGuards.FindReplacementMistake(keys.From, keys.To, OptionNames.Flags)
            ?? PrefixGuards.FindDeletionMistake(keys.To, isFolder: longer == 0, mayDeleteAll, OptionNames.Flags);
    }

    private async IAsyncEnumerable<PlanStep> PlanAsync(long here, long there,
        [EnumeratorCancellation] CancellationToken cancellation)
    {
        await using var wanted = new KeyCursor(_source.ReadAsync(here, mayAdvance: false, cancellation, keysOnly: true)
            .Where(pair => keys.Includes(pair.Lease))
            .Select(pair => new KeyValue { Key = UnsafeByteOperations.UnsafeWrap(keys.DestinationOf(pair.Key.Memory)) }));
        await using var present = new KeyCursor(_destination.ReadAsync(there, mayAdvance: true, cancellation, keysOnly: true));
        await wanted.AdvanceAsync().ConfigureAwait(false);
        await present.AdvanceAsync().ConfigureAwait(false);
        while (present.Next is not null && KeyCursor.FirstKey(wanted, present) is { } key)
        {
            bool isWanted = await wanted.TakeAsync(key).ConfigureAwait(false) is not null;
            if (await present.TakeAsync(key).ConfigureAwait(false) is not { } now || isWanted)
            {
                continue;
            }

            if (now.Lease == 0 && now.ModRevision <= there)
            {
                yield return new PlanStep(PlanAction.Delete, now, null);
            }
            else
            {
                _kept++;
            }
        }
    }
}
