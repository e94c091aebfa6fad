using System.Runtime.InteropServices;
using Quorate.Storage.Files;

namespace Quorate.Simulation.Disks;

/// <summary>
/// The bytes of a file, as the system's cache has them. They lie in one region of memory that never moves, so that mappings see
/// what is written; of each sector that the disk has not got yet the durable content is kept aside.
/// </summary>
internal sealed unsafe partial class SimulatedContent
{
    private const int Sector = 512;
    private const long Reserved = 16L << 30; // address space only
    private const int PageSize = 4096;
    private const int Nothing = 0;
    private const int ReadWrite = 3;
    private const int PrivateAnonymousNoReserve = 0x2 | 0x20 | 0x4000;

    private static readonly byte[] Zeros = new byte[Sector];

    private readonly byte* _memory;

    /// <summary>Sectors that the next sync writes.</summary>
    private readonly Dictionary<long, byte[]> _unsynced = [];

    /// <summary>
    /// Sectors that a failed sync gave up: the cache has them and counts them as written, so no later sync writes them.
    /// </summary>
    private readonly Dictionary<long, byte[]> _givenUp = [];

    /// <summary>
    /// Pages that the disk cannot read. A touch of them through a mapping ends the process, as on a real machine.
    /// </summary>
    private readonly HashSet<long> _unreadable = [];

    private long _durableLength;
    private long _written;

    public SimulatedContent()
    {
        nint address = mmap(0, unchecked((nuint)Reserved), ReadWrite, PrivateAnonymousNoReserve, -1, 0);
        _memory = address == -1 ? throw new IOException("no address space for a simulated file") : (byte*)address;
    }

    ~SimulatedContent() => munmap((nint)_memory, unchecked((nuint)Reserved));

    /// <summary>The same bytes, synced or not, in memory of their own.</summary>
    public SimulatedContent Copy()
    {
        var copy = new SimulatedContent { Length = Length, _durableLength = _durableLength, _written = _written };
        long[] unreadable = [.. _unreadable];
        MakeReadable(0, Reserved);
        new ReadOnlySpan<byte>(_memory, checked((int)_written)).CopyTo(new Span<byte>(copy._memory, (int)_written));
        foreach (long page in unreadable)
        {
            MakeUnreadable(page * PageSize);
            copy.MakeUnreadable(page * PageSize);
        }

        foreach ((long sector, byte[] durable) in _unsynced)
        {
            copy._unsynced[sector] = durable;
        }

        foreach ((long sector, byte[] durable) in _givenUp)
        {
            copy._givenUp[sector] = durable;
        }

        return copy;
    }

    /// <summary>Gives the memory back before the garbage collector would. Nobody may use the content any more.</summary>
    public void Free()
    {
        GC.SuppressFinalize(this);
        _ = munmap((nint)_memory, unchecked((nuint)Reserved));
    }

    public long Length { get; private set; }

    /// <summary>The end of what was ever written.</summary>
    public long Written => Math.Min(_written, Length);

    public byte* Memory => _memory;

    public Dictionary<LockKind, object> Locks { get; } = [];

    public int Read(long offset, Span<byte> buffer)
    {
        int count = (int)Math.Clamp(Length - offset, 0, buffer.Length);
        if (_unreadable.Any(page => page * PageSize < offset + count && (page + 1) * PageSize > offset))
        {
            throw new IOException("input/output error");
        }

        int touched = (int)Math.Clamp(_written - offset, 0, count);
        new ReadOnlySpan<byte>(_memory + offset, touched).CopyTo(buffer);
        buffer[touched..count].Clear();
        return count;
    }

    public void Write(long offset, ReadOnlySpan<byte> data)
    {
        if (offset + data.Length > Reserved)
        {
            throw new IOException("a simulated file is too long");
        }

        if (offset >= _written && data.IndexOfAnyExcept((byte)0) < 0)
        {
            // Zeros on zeros: memory that nobody touched need not be.
            Length = Math.Max(Length, offset + data.Length);
            return;
        }

        MakeReadable(offset, offset + data.Length);
        SetAside(offset, offset + data.Length);
        data.CopyTo(new Span<byte>(_memory + offset, data.Length));
        Length = Math.Max(Length, offset + data.Length);
        _written = Math.Max(_written, offset + data.Length);
    }

    public void SetLength(long length)
    {
        if (length < _written)
        {
            MakeReadable(length, _written);
            SetAside(length, _written);
            Zero(length, _written);
            _written = length;
        }

        Length = length;
    }

    /// <summary>Makes the page of a place unreadable until it is written again.</summary>
    public void MakeUnreadable(long offset)
    {
        _unreadable.Add(offset / PageSize);
        _ = mprotect((nint)_memory + (nint)(offset / PageSize * PageSize), PageSize, Nothing);
    }

    public void Sync()
    {
        _unsynced.Clear();
        _durableLength = Length;
    }

    /// <summary>
    /// The disk refused some of the sectors, or all. Linux reports that once and marks their pages clean: the file reads as if it
    /// had been written, and later syncs succeed without those sectors.
    /// </summary>
    public void FailSync(Random random)
    {
        bool refusesAll = random.Next(2) == 0;
        foreach ((long sector, byte[] durable) in _unsynced.OrderBy(pair => pair.Key))
        {
            if (refusesAll || random.Next(2) == 0)
            {
                _givenUp[sector] = durable;
            }
        }

        _unsynced.Clear();
    }

    /// <summary>
    /// The process ended, the machine did not: what is not written yet will be. The cache may drop any page that it counts as
    /// written.
    /// </summary>
    public void EndProcess(Random random)
    {
        Locks.Clear();
        if (_givenUp.Count > 0 && random.Next(2) == 0)
        {
            LoseGivenUp();
        }
    }

    /// <summary>Loses what was not synced; returns the number of sectors that fell back.</summary>
    public int Crash(CrashLoss loss, Random random)
    {
        Locks.Clear();
        int lost = LoseGivenUp();
        long length = loss == CrashLoss.All || (loss != CrashLoss.LastSector && random.Next(2) == 0) ? _durableLength : Length;
        int kept = loss == CrashLoss.LastSector ? _unsynced.Count - 1 : random.Next(_unsynced.Count + 1), i = 0;
        foreach ((long sector, byte[] durable) in _unsynced.OrderBy(pair => pair.Key))
        {
            bool isKept = loss == CrashLoss.AnySector ? random.Next(2) == 0 : loss != CrashLoss.All && i++ < kept;
            if (!isKept)
            {
                Restore(sector, durable);
                lost++;
            }
        }

        if (length < _written)
        {
            Zero(length, _written);
            _written = length;
        }

        Length = length;

        Sync();
        return lost;
    }

    public bool FlipBit(long offset, int bit)
    {
        if (offset >= Length)
        {
            return false;
        }

        MakeReadable(offset, offset + 1);
        _memory[offset] ^= (byte)(1 << bit);
        return true;
    }

    public long EndOfData() => new ReadOnlySpan<byte>(_memory, checked((int)Written)).LastIndexOfAnyExcept((byte)0) + 1;

    public void Misdirect(long from, long to)
    {
        if (Math.Max(from, to) + Sector <= Written)
        {
            MakeReadable(Math.Min(from, to), Math.Max(from, to) + Sector);
            new ReadOnlySpan<byte>(_memory + from, Sector).CopyTo(new Span<byte>(_memory + to, Sector));
        }
    }

    private int LoseGivenUp()
    {
        int lost = _givenUp.Count;
        foreach ((long sector, byte[] durable) in _givenUp)
        {
            Restore(sector, durable);
        }

        _givenUp.Clear();
        return lost;
    }

    private void Restore(long sector, byte[] durable)
    {
        MakeReadable(sector * Sector, (sector + 1) * Sector);
        durable.CopyTo(new Span<byte>(_memory + (sector * Sector), Sector));
        _written = Math.Max(_written, (sector + 1) * Sector);
    }

    private void MakeReadable(long from, long to)
    {
        foreach (long page in _unreadable.Where(page => page * PageSize < to && (page + 1) * PageSize > from).ToArray())
        {
            _ = mprotect((nint)_memory + (nint)(page * PageSize), PageSize, ReadWrite);
            _unreadable.Remove(page);
        }
    }

    private void SetAside(long from, long to)
    {
        for (long sector = from / Sector; sector * Sector < to; sector++)
        {
            if (_givenUp.Remove(sector, out byte[]? durable))
            {
                _unsynced[sector] = durable;
            }
            else if (!_unsynced.ContainsKey(sector))
            {
                _unsynced[sector] = sector * Sector >= _written ? Zeros
                    : new ReadOnlySpan<byte>(_memory + (sector * Sector), Sector).ToArray();
            }
        }
    }

    private void Zero(long from, long to) => NativeMemory.Clear(_memory + from, (nuint)(to - from));

    [LibraryImport("libc")]
    private static partial nint mmap(nint address, nuint length, int protection, int flags, int descriptor, long offset);

    [LibraryImport("libc")]
    private static partial int mprotect(nint address, nuint length, int protection);

    [LibraryImport("libc")]
    private static partial int munmap(nint address, nuint length);
}
