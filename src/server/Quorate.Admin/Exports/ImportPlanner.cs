using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using Google.Protobuf;
using Quorate.Admin.Undo;
using Quorate.CommandLine;
using Quorate.Protocol.KeyValues;

namespace Quorate.Admin.Exports;

/// <summary>
/// Plans the writes of an import. It uses <c>UndoPlanner</c>, with the content of the file as the state to which the keys are
/// reverted.
/// </summary>
internal sealed class ImportPlanner
{
    /// <summary>The advice if the writes would exceed the cluster's quota or a limit.</summary>
    public const string SpaceAdvice = "`etcdctl du` shows what uses the space";

    private readonly ImportFile _file;
    private readonly ImportOptions _options;
    private readonly ByteString _source;
    private readonly ByteString _destination;

    /// <summary>
    /// Whether every imported key either equals the destination prefix or continues with a slash after it, so that the user
    /// probably means a folder.
    /// </summary>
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
        Digest = BinaryPrimitives.ReadUInt64BigEndian(hash.Hash);

        if (GetValidationError(first) is { } problem)
        {
            throw CommandException.BadArguments(problem);
        }

        Scope = options.Deletes || !_destination.IsEmpty || first is null ? _destination
            : ByteString.CopyFrom(first.Span[..first.Span.CommonPrefixLength(last!.Span)]);
    }

    /// <summary>The number of keys in the file that have the prefix to import.</summary>
    public long Count { get; }

    /// <summary>
    /// A hash of the keys and values to import, after their prefix was replaced. It shows whether the file has changed since an
    /// earlier plan was made.
    /// </summary>
    public ulong Digest { get; }

    /// <summary>
    /// After planning, a hash of the file's keys that are missing or were created after the revision of the plan, and of those
    /// that are skipped for a lease in the cluster. Writing the plan, wholly or in part, leaves it as it is. It changes if a key
    /// is deleted, or gets or loses a lease, which after a compaction leaves no other trace.
    /// </summary>
    public string DigestOfMissing { get; private set; } = "";

    /// <summary>
    /// The prefix of the cluster's keys that are compared with the file. It is the destination prefix, unless that is empty and
    /// nothing is to be deleted. Then it is the longest prefix that all imported keys share.
    /// </summary>
    public ByteString Scope { get; }

    /// <summary>Says why a step stops the import, in words that follow its key.</summary>
    public static string DescribeTooLarge(UndoStep step) =>
        $"with a value of {step.Then?.Value.Length ?? 0} bytes, is too large for a transaction (--max-request-bytes)";

    /// <summary>Returns the steps. Those for keys that were written after an earlier plan are <c>SkipChanged</c>.</summary>
    /// <param name="head">The revision to read at.</param>
    /// <param name="earlier">The revision of a plan that was made earlier, and may be compacted; null to make a new plan.</param>
    public async IAsyncEnumerable<UndoStep> PlanAsync(LivePrefixClient live, long head, long? earlier,
        [EnumeratorCancellation] CancellationToken cancellation)
    {
        var target = new UndoTargetState(0, ReadPairs().ToAsyncEnumerable())
        {
            IsOfOtherCluster = true,
            WritesWithoutTheirLease = true,
            OverwritesLeasedKeys = _options.WritesLeasedKeys,
        };
        using var missing = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        await foreach (UndoStep step in new UndoPlanner(live, target) { OnCompared = NoteIfMissing }
            .PlanAsync(head, cancellation).Where(step => step.Then is not null || _options.Deletes).ConfigureAwait(false))
        {
            yield return step switch
            {
                _ when IsLeftToItsOwner(step.Then) || IsLeftToItsOwner(step.Now) => step with { Action = UndoAction.SkipLeased },
                _ when step.Now?.ModRevision > earlier => step with { Action = UndoAction.SkipChanged },
                _ => step,
            };
        }

        DigestOfMissing = Convert.ToHexStringLower(missing.GetHashAndReset(), 0, sizeof(ulong));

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
    /// <param name="missing">The <see cref="DigestOfMissing"/> of the plan.</param>
    /// <exception cref="PlanStoppedException">It does not hold.</exception>
    public async Task CheckAsync(LivePrefixClient live, long revision, string missing, CancellationToken cancellation)
    {
        long head = (await live.ReadHeadAsync(cancellation).ConfigureAwait(false)).Revision;
        UndoStep? changed = await PlanAsync(live, head, revision, cancellation)
            .FirstOrDefaultAsync(step => step.Action == UndoAction.SkipChanged, cancellation).ConfigureAwait(false);
        if (changed is not null)
        {
            throw PlanStoppedException.At(changed);
        }

        if (DigestOfMissing != missing)
        {
            throw new PlanStoppedException("a key of the file was deleted meanwhile, or has got or lost a lease");
        }
    }

    /// <summary>A key with a lease may be the lock or the registration of a running program.</summary>
    private bool IsLeftToItsOwner(KeyValue? pair) => !_options.WritesLeasedKeys && pair is { Lease: not 0 };

    /// <summary>
    /// Whether a prefix ends with a letter or a digit while the other one ends with a slash. That is usually a mistake: replacing
    /// /staging/ with /prod turns /staging/db into /proddb, and --delete would also delete keys under /production/.
    /// </summary>
    private static bool LacksSlash(ByteString prefix, ByteString other) =>
        other.Span.EndsWith("/"u8) && prefix.Span is [.., var last] && char.IsAsciiLetterOrDigit((char)last);

    private string? GetValidationError(ByteString? firstKey) => _options switch
    {
        _ when _file.Prefix is { } exported && !_source.Span.StartsWith(exported.Span) =>
            $"--prefix must begin with {GoText.Quote(exported.Span)}, which was exported; --dest-prefix moves the keys",
        { Prefix: not null } when Count == 0 => $"no key in the file begins with {GoText.Quote(_source.Span)}",
        { Prefix: null, Destination: not null } when _file.Prefix is null =>
            "the file does not name its prefix: give the one to replace with --prefix",
        _ when LacksSlash(_source, _destination) || LacksSlash(_destination, _source) =>
            $"only one of {GoText.Quote(_source.Span)} and {GoText.Quote(_destination.Span)} ends with a slash: "
            + "correct --prefix or --dest-prefix",
        _ when firstKey is { IsEmpty: true } => $"the key {GoText.Quote(_source.Span)} would be empty without its prefix",
        { Deletes: true } when _file.IsPartial => "--delete needs all keys, but the file is from a get with a limit or a filter",
        { Deletes: true } when Count == 0 => "--delete refuses a file without keys; `etcdctl del --prefix` empties a prefix",
        { Deletes: true, MayDeleteAll: false } when _destination.IsEmpty =>
            "without a prefix, --delete affects all keys in the cluster: give --prefix or --all-keys",
        { Deletes: true } when _isFolder && LacksSlash(_destination, ByteString.CopyFromUtf8("/")) =>
            $"--delete would also reach longer names that begin with {GoText.Quote(_destination.Span)}: end --prefix, and any "
            + "--dest-prefix, with a slash",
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
