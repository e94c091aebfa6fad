using System.Runtime.InteropServices;
using Quorate.Storage.Files;

namespace Quorate.Simulation.Disks;

/// <summary>
/// The bytes of a file as the page cache holds them. They are in one memory region that never moves, so mappings show later
/// writes. For each unsynced sector, the content that is durable on the disk is kept separately.
/// </summary>
internal sealed unsafe class SimulatedContent
{
    private const int Sector = 512;
    private const long Reserved = ReservedMemory.Size;
    private const int PageSize = ReservedMemory.PageSize;

    private static readonly byte[] Zeros = new byte[Sector];

    private readonly ReservedMemory _range = new();
    private readonly byte* _memory;

    /// <summary>
    /// The sectors that the next sync will write. Each sector number maps to the old content that is still on the disk.
    /// </summary>
    private readonly Dictionary<long, byte[]> _unsynced = [];

    /// <summary>
    /// The sectors that a failed sync did not write. The page cache still holds their new data but marks them clean, so no later
    /// sync writes them.
    /// </summary>
    private readonly Dictionary<long, byte[]> _dropped = [];

    /// <summary>
    /// Pages that the disk cannot read. Accessing one through a mapping kills the process, as on a real machine.
    /// </summary>
    private readonly HashSet<long> _unreadable = [];

    private long _durableLength;
    private long _written;

    public SimulatedContent() => _memory = _range.Start;

    /// <summary>Returns an independent copy, including the unsynced data.</summary>
    public SimulatedContent Copy()
    {
        var copy = new SimulatedContent { Length = Length, _durableLength = _durableLength, _written = _written };
        long[] unreadable = [.. _unreadable];
        MakeReadable(0, Reserved);
        copy._range.Use(_written);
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

        foreach ((long sector, byte[] durable) in _dropped)
        {
            copy._dropped[sector] = durable;
        }

        return copy;
    }

    /// <summary>
    /// Frees the memory that holds the file's bytes, without waiting for the garbage collector. This object must not be used
    /// afterwards.
    /// </summary>
    public void Free() => _range.Free();

    public long Length { get; private set; }

    /// <summary>The offset after the last byte that was ever written.</summary>
    public long Written => Math.Min(_written, Length);

    public byte* Memory => _memory;

    /// <summary>The number of mappings of the file that are not disposed.</summary>
    public int Mappings { get; set; }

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
            // Skip storing zeros past the last written byte: that memory is already zero, and writing would allocate it.
            Length = Math.Max(Length, offset + data.Length);
            return;
        }

        _range.Use(offset + data.Length);
        MakeReadable(offset, offset + data.Length);
        SaveDurable(offset, offset + data.Length);
        data.CopyTo(new Span<byte>(_memory + offset, data.Length));
        Length = Math.Max(Length, offset + data.Length);
        _written = Math.Max(_written, offset + data.Length);
    }

    public void SetLength(long length)
    {
        if (length < _written)
        {
            MakeReadable(length, _written);
            SaveDurable(length, _written);
            Zero(length, _written);
            _written = length;
        }

        Length = length;
    }

    /// <summary>Makes the page that contains an offset unreadable until it is written again.</summary>
    public void MakeUnreadable(long offset)
    {
        _unreadable.Add(offset / PageSize);
        _range.Protect(offset / PageSize, isAccessible: false);
    }

    public void Sync()
    {
        _unsynced.Clear();
        _durableLength = Length;
    }

    /// <summary>
    /// Simulates a sync in which the disk rejects some or all sectors. Linux reports the error once and marks the rejected pages
    /// clean, so reads still return the new data, and later syncs succeed without writing those sectors.
    /// </summary>
    public void FailSync(Random random)
    {
        bool refusesAll = random.Next(2) == 0;
        foreach ((long sector, byte[] durable) in _unsynced.OrderBy(pair => pair.Key))
        {
            if (refusesAll || random.Next(2) == 0)
            {
                _dropped[sector] = durable;
            }
        }

        _unsynced.Clear();
    }

    /// <summary>
    /// Simulates a crash of the process, not the machine. Unsynced writes stay in the page cache, but sectors that a failed sync
    /// did not write may revert to their old content.
    /// </summary>
    public void EndProcess(Random random)
    {
        Locks.Clear();
        Mappings = 0;
        if (_dropped.Count > 0 && random.Next(2) == 0)
        {
            LoseDropped();
        }
    }

    /// <summary>Discards unsynced writes, and returns the number of sectors that reverted to their durable content.</summary>
    public int Crash(CrashLoss loss, Random random)
    {
        Locks.Clear();
        Mappings = 0;
        int lost = LoseDropped();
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

        _range.Use(offset + 1);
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

    private int LoseDropped()
    {
        int lost = _dropped.Count;
        foreach ((long sector, byte[] durable) in _dropped)
        {
            Restore(sector, durable);
        }

        _dropped.Clear();
        return lost;
    }

    private void Restore(long sector, byte[] durable)
    {
        _range.Use((sector + 1) * Sector);
        MakeReadable(sector * Sector, (sector + 1) * Sector);
        durable.CopyTo(new Span<byte>(_memory + (sector * Sector), Sector));
        _written = Math.Max(_written, (sector + 1) * Sector);
    }

    private void MakeReadable(long from, long to)
    {
        foreach (long page in _unreadable.Where(page => page * PageSize < to && (page + 1) * PageSize > from).ToArray())
        {
            _range.Protect(page, isAccessible: true);
            _unreadable.Remove(page);
        }
    }

    private void SaveDurable(long from, long to)
    {
        for (long sector = from / Sector; sector * Sector < to; sector++)
        {
            if (_dropped.Remove(sector, out byte[]? durable))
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
}
