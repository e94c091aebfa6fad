using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using Google.Protobuf;
using Quorate.Admin.Plans;
using Quorate.CommandLine;
using Quorate.Protocol.KeyValues;

namespace Quorate.Admin.Exports;

/// <summary>
/// Plans the writes of an import. It uses <c>UndoPlanner</c>, with the content of the file as the state to which the keys are
/// reverted.
/// </summary>
internal sealed class ImportPlanner
{
    public const string OtherRequest =
        "the plan was made for another cluster or with other options, or the file has changed since";

    private readonly ImportFile _file;
    private readonly ImportOptions _options;
    private readonly ByteString _source;
    private readonly ByteString _destination;

    /// <summary>A hash of the keys and values to import, after their prefix was replaced, and of the options.</summary>
    private readonly ulong _request;

    /// <summary>Whether every imported key either equals the destination prefix or continues with a slash after it.</summary>
    private readonly bool _isFolder = true;

    /// <exception cref="CommandException">The options do not suit the file.</exception>
    public ImportPlanner(ImportFile file, ImportOptions options)
    {
        (_file, _options) = (file, options);
        _source = options.Prefix ?? file.Prefix ?? ByteString.Empty;
        _destination = options.Destination ?? _source;
        ByteString? first = null, last = null;
        using var hash = SHA256.Create();
        using var hashed = new CryptoStream(Stream.Null, hash, CryptoStreamMode.Write);
        using var encoder = new CodedOutputStream(hashed, leaveOpen: true);
        foreach (KeyValue pair in ReadPairs())
        {
            (first, last, Count) = (first ?? pair.Key, pair.Key, Count + 1);
            _isFolder &= pair.Key.Span[_destination.Length..] is [] or [(byte)'/', ..];
            pair.WriteTo(encoder);
        }

        encoder.Flush();
        hashed.FlushFinalBlock();
        _request = PlanDigest.Shorten(hash.Hash) ^ options.Leases.Digest;
        if (options.Deletes)
        {
            // The same keys may lie under a shorter prefix, which has more to delete.
            _request ^= PlanDigest.OfOption("delete", _destination.Span);
        }

        if (GetValidationError(first, options.Names) is { } problem)
        {
            throw CommandException.BadArguments(problem);
        }

        Scope = options.Deletes || !_destination.IsEmpty || first is null ? _destination
            : ByteString.CopyFrom(first.Span[..first.Span.CommonPrefixLength(last!.Span)]);
    }

    /// <summary>The number of keys in the file that have the prefix to import.</summary>
    public long Count { get; }

    /// <summary>
    /// The digest of the last plan that was read to its end. It covers the file's keys that are missing or were created after the
    /// plan's revision, and those that are skipped for a lease in the cluster. So it changes if a key is deleted, or gets or
    /// loses a lease.
    /// </summary>
    public PlanDigest Digest { get; private set; }

    /// <summary>
    /// The prefix of the cluster's keys that are compared with the file. It is the destination prefix, unless that is empty and
    /// nothing is to be deleted. Then it is the longest prefix that all imported keys share.
    /// </summary>
    public ByteString Scope { get; }

    /// <summary>The <see cref="PlanDigest.Request"/> of each plan for this file and these options in a cluster.</summary>
    public ulong RequestIn(ulong clusterId) => _request ^ clusterId;

    /// <summary>Returns the steps. Those for keys that were written after an earlier plan are <c>SkipChanged</c>.</summary>
    /// <param name="head">The revision to read at.</param>
    /// <param name="earlier">The revision of a plan that was made earlier, and may be compacted; null to make a new plan.</param>
    /// <param name="isOfPast">Whether to fail if <c>head</c> is compacted, instead of reading a later revision.</param>
    public async IAsyncEnumerable<PlanStep> PlanAsync(LivePrefixClient live, long head, long? earlier,
        [EnumeratorCancellation] CancellationToken cancellation, bool isOfPast = false)
    {
        var target = new UndoTargetState(0, ReadPairs().ToAsyncEnumerable())
        {
            IsOfOtherCluster = true,
            WritesWithoutTheirLease = true,
            OverwritesLeasedKeys = _options.Leases.Writes,
        };
        using var missing = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        await foreach (PlanStep step in new UndoPlanner(live, target) { OnCompared = NoteIfMissing }
            .PlanAsync(live.ReadAsync(head, mayAdvance: !isOfPast, cancellation), cancellation)
            .Where(step => step.Then is not null || _options.Deletes).ConfigureAwait(false))
        {
            yield return step switch
            {
                _ when IsLeftToItsOwner(step.Then) || IsLeftToItsOwner(step.Now) => step with { Action = PlanAction.SkipLeased },
                _ when step.Now?.ModRevision > earlier => step with { Action = PlanAction.SkipChanged },
                _ => step,
            };
        }

        Digest = new(RequestIn(live.ClusterId), PlanDigest.Shorten(missing.GetHashAndReset()));

        void NoteIfMissing(KeyValue? now, KeyValue? then)
        {
            if (then is not null && !IsLeftToItsOwner(then)
                && (now is null || now.CreateRevision > (earlier ?? head) || IsLeftToItsOwner(now)))
            {
                missing.AppendData(then.Key.Span);
                missing.AppendData([Convert.ToByte(IsLeftToItsOwner(now))]);
            }
        }
    }

    /// <summary>Checks that a plan still holds, by making it again. That also covers the keys that it does not write.</summary>
    /// <param name="digest">The <see cref="Digest"/> of the plan.</param>
    /// <exception cref="PlanStoppedException">It does not hold.</exception>
    public async Task CheckAsync(LivePrefixClient live, long revision, PlanDigest digest, CancellationToken cancellation)
    {
        long head = (await live.ReadHeadAsync(cancellation).ConfigureAwait(false)).Revision;
        if (digest.Request != RequestIn(live.ClusterId))
        {
            throw new PlanStoppedException(OtherRequest);
        }

        PlanStep? changed = await PlanAsync(live, head, revision, cancellation)
            .FirstOrDefaultAsync(step => step.Action == PlanAction.SkipChanged, cancellation).ConfigureAwait(false);
        if (changed is not null)
        {
            throw PlanStoppedException.At(changed);
        }

        if (Digest != digest)
        {
            throw new PlanStoppedException("a key of the file was deleted meanwhile, or has got or lost a lease");
        }
    }

    /// <summary>A key with a lease may be the lock or the registration of a running program.</summary>
    private bool IsLeftToItsOwner(KeyValue? pair) => !_options.Leases.Writes && pair is { Lease: not 0 };

    private string? GetValidationError(ByteString? firstKey, OptionNames names) => _options switch
    {
        _ when _file.Prefix is { } exported && !_source.Span.StartsWith(exported.Span) =>
            $"{names.Prefix} must begin with {GoText.Quote(exported.Span)}, which was exported; "
            + $"{names.Destination} moves the keys",
        { Prefix: not null } when Count == 0 => $"no key in the file begins with {GoText.Quote(_source.Span)}",
        { Prefix: null, Destination: not null } when _file.Prefix is null =>
            $"the file does not name its prefix: give the one to replace with {names.Prefix}",
        _ when PrefixGuards.FindReplacementMistake(_source, _destination, names) is { } mistake => mistake,
        _ when firstKey is { IsEmpty: true } => $"the key {GoText.Quote(_source.Span)} would be empty without its prefix",
        { Deletes: true } when _file.IsPartial =>
            $"{names.Delete} needs all keys, but the file is from a get with a limit or a filter",
        { Deletes: true } when Count == 0 =>
            $"{names.Delete} refuses a file without keys; `etcdctl del --prefix` empties a prefix",
        { Deletes: true } => PrefixGuards.FindDeletionMistake(_destination, _isFolder, _options.MayDeleteAll, names),
        _ => null,
    };

    private IEnumerable<KeyValue> ReadPairs()
    {
        foreach (KeyValue pair in _file.Read().Where(pair => pair.Key.Span.StartsWith(_source.Span)))
        {
            pair.Key = UnsafeByteOperations.UnsafeWrap((byte[])[.. _destination.Span, .. pair.Key.Span[_source.Length..]]);
            yield return pair;
        }
    }
}
