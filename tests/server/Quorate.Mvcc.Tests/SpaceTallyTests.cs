using System.Text;
using Quorate.Diagnostics.SpaceUse;
using Quorate.Protocol.SpaceUse;

namespace Quorate.Mvcc.Tests;

public sealed class SpaceTallyTests
{
    [Fact]
    public void The_largest_of_very_many_prefixes_is_found_without_memory_for_each()
    {
        byte[][] keys = [.. Enumerable.Range(0, 100_000).Select(number => Encoding.ASCII.GetBytes($"/{number:d6}/k"))];
        var tally = new SpaceTally(new SpaceRequest());
        long before = GC.GetAllocatedBytesForCurrentThread();
        foreach (byte[] key in keys)
        {
            tally.Add(key, SpaceTotals.OfRevision(key.Length, key == keys[77_777] ? 1 : 0, isLive: true));
        }

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 200_000);
        SpaceResponse response = tally.Finish();
        Assert.Equal(("/077777/", 7_300_001), (response.Prefixes[0].Name.ToStringUtf8(), response.Total.LiveBytes));
    }
}
