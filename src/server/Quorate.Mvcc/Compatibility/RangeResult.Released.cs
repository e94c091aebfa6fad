using System.Runtime.InteropServices;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Reading;

namespace Quorate.Mvcc;

public sealed unsafe partial class RangeResult : ISlowRead
{
    /// <summary>The index of the first row that is not yet sent. The memory of earlier rows may already be released.</summary>
    public int Next { get; set; }

    public long Sent { get; set; }

    /// <summary>
    /// Registers the result as one that is sent at the client's pace. From then on its rows may be copied or dropped at any time,
    /// so the caller must hold a lock on <see cref="Rows"/> when it reads them.
    /// </summary>
    /// <param name="end">Ends the client's call, as in <see cref="SlowReads.Add"/>.</param>
    /// <returns>The registration. It must be disposed before this result.</returns>
    public IDisposable SendSlowly(SlowReads reads, Action end)
    {
        _isSlow = true;
        return reads.Add(this, end);
    }

    public long? TryCopyRest(long limit)
    {
        if (!Monitor.TryEnter(Rows))
        {
            return null;
        }

        try
        {
            if (_view is null)
            {
                return 0;
            }

            long size = 0;
            for (int index = Next; index < Rows.Count; index++)
            {
                size += Rows[index].Length;
            }

            if (size > limit)
            {
                return null;
            }

            byte* place = (byte*)(_copy = NativeMemory.Alloc((nuint)size));
            for (int index = Next; index < Rows.Count; index++)
            {
                ReadOnlySpan<byte> row = Rows[index].Span;
                var copy = new Span<byte>(place, row.Length);
                row.CopyTo(copy);
                Rows[index] = new Row(copy);
                place += row.Length;
            }

            ReleaseView();
            return size;
        }
        finally
        {
            Monitor.Exit(Rows);
        }
    }

    public void Abandon()
    {
        lock (Rows)
        {
            Rows.Clear();
            ReleaseView();
        }
    }
}
