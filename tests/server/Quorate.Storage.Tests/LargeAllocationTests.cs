namespace Quorate.Storage.Tests;

public sealed class LargeAllocationTests
{
    [Fact]
    public void A_failed_allocation_is_repeated_after_a_full_collection()
    {
        List<int> collections = [];

        string result = LargeAllocation.Run("array", array =>
        {
            collections.Add(GC.CollectionCount(GC.MaxGeneration));
            return collections.Count == 1 ? throw new InsufficientMemoryException() : array;
        });

        Assert.Equal("array", result);
        Assert.True(collections is [int before, int after] && after > before);
    }

    [Fact]
    public void An_allocation_that_cannot_succeed_still_fails() =>
        Assert.Throws<OutOfMemoryException>(() => LargeAllocation.Array<long>(int.MaxValue));
}
