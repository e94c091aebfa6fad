using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using Quorate.Storage.Files;

namespace Quorate.Storage.Bolt;

/// <summary>
/// Checksums of pages. bbolt's format ignores the space after the last value of a page (spec 05 §4.3), so each page that Quorate
/// writes ends with a seal: a mark and the checksum of all bytes before it. A page is checked when it is first used, and again
/// after each <see cref="Recheck"/>, because the file may have changed below the mapping. Pages written by other programs have no
/// seal. Once all pages of a file have one, its meta page says so, and from then on a page without a seal counts as damaged.
/// </summary>
/// <remarks>
/// All threads share <c>_states</c> without a lock. Any reader sets the state of a page after checking it; two readers can only
/// store the same result. The thread that commits calls <see cref="Forget"/>, <see cref="Grow"/> and <see cref="Recheck"/>. It
/// calls Forget before it publishes the new state under the lock of <see cref="BoltDatabase"/>, and readers of that state begin
/// under the same lock. If a check races with Grow or Recheck, its result may be lost; the page is then checked once more.
/// </remarks>
internal sealed class PageChecksums
{
    /// <summary>The size of a seal in bytes.</summary>
    public const int Size = 8;

    private const uint Mark = 0x5ea1_ed01;
    private const byte Unknown = 0;
    private const byte FirstRound = 1;
    private const byte LastRound = 0x7f;
    private const byte Unsealed = 0x80;

    /// <summary>
    /// Explains a frequent cause of mismatches: other tools change pages in place without updating the checksum. A copy made by
    /// "bbolt compact" has no checksums, so it opens.
    /// </summary>
    private const string SurgeryHint =
        "if it was changed on purpose, as by \"bbolt surgery\", use a copy made by \"bbolt compact\"";

    /// <summary>By page id: the round in which the page was last checked, and whether it had no seal then.</summary>
    private byte[] _states = [];
    private byte _round = FirstRound;

    /// <summary>
    /// Whether every page of the tree was known to have a seal (a trailing checksum) when the database was opened. If so, a page
    /// without one counts as damaged.
    /// </summary>
    public bool AreComplete { get; set; }

    /// <summary>Writes the seal at the end of a page. The content must leave <see cref="Size"/> bytes free.</summary>
    /// <param name="earlier">The checksum of the earlier pieces, if <paramref name="page"/> is only the last one.</param>
    public static void Seal(Span<byte> page, ulong id, Crc32C.Interleaved? earlier = null)
    {
        BinaryPrimitives.WriteUInt32LittleEndian(page[^Size..], MarkOf(id));
        BinaryPrimitives.WriteUInt32LittleEndian(page[^sizeof(uint)..], ChecksumOf(page, earlier));
    }

    /// <summary>Enlarges the table for a file of the given number of pages.</summary>
    public void Grow(long pages)
    {
        if (pages > _states.Length)
        {
            var larger = LargeAllocation.Array<byte>(pages + (pages / 8));
            _states.CopyTo(larger, 0);
            Volatile.Write(ref _states, larger);
        }
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool IsChecked(ulong id)
    {
        byte[] states = _states;
        return id < (ulong)states.Length && (states[id] & LastRound) == _round;
    }

    /// <summary>Compares a page with its seal. Returns a description of the fault, or null if there is none.</summary>
    /// <param name="earlier">The checksum of the earlier pieces, if <paramref name="page"/> is only the last one.</param>
    public string? Check(ReadOnlySpan<byte> page, ulong id, Crc32C.Interleaved? earlier = null)
    {
        uint mark = BinaryPrimitives.ReadUInt32LittleEndian(page[^Size..]);
        byte state = _round;
        if (mark == MarkOf(id))
        {
            uint expected = BinaryPrimitives.ReadUInt32LittleEndian(page[^sizeof(uint)..]);
            uint computed = ChecksumOf(page, earlier);
            if (expected != computed)
            {
                return $"checksum mismatch (expected {expected:x8}, computed {computed:x8}); {SurgeryHint}";
            }
        }
        else if (AreComplete)
        {
            return $"checksum mismatch (expected the mark {MarkOf(id):x8} of one, found {mark:x8}); {SurgeryHint}";
        }
        else
        {
            state |= Unsealed;
        }

        byte[] states = _states;
        if (id < (ulong)states.Length)
        {
            states[id] = state;
        }

        return null;
    }

    /// <summary>
    /// Whether a page had no checksum when it was last checked, which means that another program wrote it. It is false for a page
    /// that has not been checked since the database was opened or the page was last written.
    /// </summary>
    public bool IsUnsealed(ulong id) => id < (ulong)_states.Length && (_states[id] & Unsealed) != 0;

    /// <summary>Marks pages as not checked, after they were overwritten.</summary>
    public void Forget(ulong first, int count) => _states.AsSpan((int)first, count).Fill(Unknown);

    /// <summary>Starts a new round: each page is checked again when it is next used.</summary>
    public void Recheck()
    {
        if (_round < LastRound)
        {
            _round++;
            return;
        }

        byte[] states = _states;
        for (int id = 0; id < states.Length; id++)
        {
            states[id] &= Unsealed;
        }

        _round = FirstRound;
    }

    private static uint ChecksumOf(ReadOnlySpan<byte> page, Crc32C.Interleaved? earlier) =>
        (earlier ?? Crc32C.Interleaved.Empty).Add(page[..^Size]).Value;

    private static uint MarkOf(ulong id) => Mark ^ (uint)(id * 0x9e37_79b1);
}
