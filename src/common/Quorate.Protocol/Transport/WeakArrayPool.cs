using System.Buffers;
using System.Numerics;

namespace Quorate.Protocol.Transport;

/// <summary>
/// Lends buffers for network traffic. The garbage collector may free those that are not lent, so they need no share of the heap.
/// The runtime's own pool keeps dozens of each size per processor after a burst, and is used only for small ones. This class is
/// thread-safe.
/// </summary>
internal static class WeakArrayPool
{
    private const int MaxSmall = 8 << 10;

    /// <summary>Up to this length, arrays are rounded up to a power of two. Beyond it, that would waste too much.</summary>
    private const int MaxRounded = 2 << 20;

    /// <summary>A longer array gets this fraction more than was asked for, so that a message that grows can reuse it.</summary>
    private const int SlackDivisor = 32;

    /// <summary>The returned arrays, by the binary logarithm of their length.</summary>
    private static readonly WeakStack[] s_free =
        [.. Enumerable.Range(0, BitOperations.Log2(MaxRounded) + 1).Select(_ => new WeakStack())];

    /// <summary>The returned arrays above <c>MaxRounded</c>. Allocating each anew would cost a full garbage collection.</summary>
    private static readonly WeakStack s_huge = new();

    /// <summary>Returns an array of at least this length, whose content is undefined.</summary>
    public static byte[] Rent(int length)
    {
        if (length <= MaxSmall)
        {
            return ArrayPool<byte>.Shared.Rent(length);
        }

        if (length > MaxRounded)
        {
            long withSlack = Math.Min((long)length + (length / SlackDivisor), Array.MaxLength);
            return s_huge.TryPop(length) ?? GC.AllocateUninitializedArray<byte>((int)Math.Max(length, withSlack));
        }

        int power = BitOperations.Log2((uint)length - 1) + 1;
        return s_free[power].TryPop(length) ?? GC.AllocateUninitializedArray<byte>(1 << power);
    }

    /// <summary>Takes back an array from <see cref="Rent"/>, which the caller must no longer use.</summary>
    public static void Return(byte[] array)
    {
        if (array.Length <= MaxSmall)
        {
            ArrayPool<byte>.Shared.Return(array);
        }
        else
        {
            (array.Length > MaxRounded ? s_huge : s_free[BitOperations.Log2((uint)array.Length)]).Push(array);
        }
    }

    /// <summary>A bounded stack. It reuses its weak references, because creating one is expensive.</summary>
    private sealed class WeakStack
    {
        private readonly Lock _gate = new();
        private readonly WeakReference<byte[]>?[] _slots = new WeakReference<byte[]>?[256];
        private int _count;

        public void Push(byte[] array)
        {
            lock (_gate)
            {
                if (_count < _slots.Length)
                {
                    (_slots[_count] ??= new(array)).SetTarget(array);
                    _count++;
                }
            }
        }

        /// <summary>Returns an array of at least this length, and drops the shorter ones above it.</summary>
        public byte[]? TryPop(int length)
        {
            lock (_gate)
            {
                while (_count > 0)
                {
                    if (_slots[--_count]!.TryGetTarget(out byte[]? array) && array.Length >= length)
                    {
                        return array;
                    }
                }

                return null;
            }
        }
    }
}
