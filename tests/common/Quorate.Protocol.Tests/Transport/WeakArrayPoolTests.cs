using System.Runtime.CompilerServices;
using Quorate.Protocol.Transport;

namespace Quorate.Protocol.Tests.Transport;

/// <summary>These tests run alone, because the whole process shares the pool.</summary>
[CollectionDefinition(nameof(WeakArrayPoolTests), DisableParallelization = true)]
[Collection(nameof(WeakArrayPoolTests))]
public sealed class WeakArrayPoolTests
{
    private const int Length = 1_500_000;

    [Fact]
    public void A_returned_array_is_lent_again_but_only_once()
    {
        byte[] first = WeakArrayPool.Rent(Length);
        WeakArrayPool.Return(first);

        Assert.Same(first, WeakArrayPool.Rent(2 << 20));
        Assert.NotSame(first, WeakArrayPool.Rent(2 << 20));
    }

    [Fact]
    public void A_huge_array_is_lent_again_for_a_message_that_has_grown_a_little_but_never_for_a_longer_one()
    {
        const int Huge = 10_000_000;
        byte[] first = WeakArrayPool.Rent(Huge);
        WeakArrayPool.Return(first);
        Assert.Same(first, WeakArrayPool.Rent(Huge + 1000));
        WeakArrayPool.Return(first);

        Assert.InRange(WeakArrayPool.Rent(2 * Huge).Length, 2 * Huge, 2.1 * Huge);
    }

    [Fact]
    public void The_garbage_collector_frees_a_returned_array()
    {
        WeakReference returned = RentAndReturn();

        GC.Collect();

        Assert.False(returned.IsAlive);
        Assert.Equal(2 << 20, WeakArrayPool.Rent(Length).Length);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static WeakReference RentAndReturn()
    {
        byte[] array = WeakArrayPool.Rent(Length);
        WeakArrayPool.Return(array);
        return new WeakReference(array);
    }
}
