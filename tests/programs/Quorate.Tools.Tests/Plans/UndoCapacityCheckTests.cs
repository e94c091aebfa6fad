using Quorate.Client;

namespace Quorate.Tools.Tests.Plans;

/// <summary>Tests "etcdutl undo" near the limits of a prefix and the quota of the cluster.</summary>
public sealed class UndoCapacityCheckTests
{
    [Theory]
    [InlineData(LimitKind.Keys, "/p/", "keys", 200)]
    [InlineData(LimitKind.Keys, "/p/01", "keys", 100)]
    [InlineData(LimitKind.Bytes, "/", "bytes", 200 * (72 + 71 + 72))]
    public async Task Undo_writes_nothing_if_a_limit_is_too_low_and_names_the_value_that_suffices(
        LimitKind kind, string prefix, string flag, long needed)
    {
        await using UndoCluster etcd = await UndoCluster.StartAsync();
        await etcd.Client.SetLimitAsync(kind, prefix, needed);
        long good = await etcd.PutManyAsync(200);
        await etcd.Client.DeleteAsync(KeyRange.Prefix("/p/"));
        await etcd.Client.SetLimitAsync(kind, prefix, needed - 1);
        (int code, _, string error) = await etcd.RunAsync("undo", "/p/", $"--revision={good}", "--yes");
        Assert.Equal((1, ""), (code, await etcd.StateAsync()));
        Assert.Contains($"etcdctl limit set prefix {prefix} --{flag}={needed}", error);
        Assert.Contains("Do not compact", error);

        await etcd.Client.SetLimitAsync(kind, prefix, needed);
        Assert.Contains("Wrote 200 of 200 keys.", await etcd.OutputAsync("undo", "/p/", $"--revision={good}", "--yes"));
    }

    [Fact]
    public async Task Undo_deletes_keys_first_so_that_a_full_prefix_can_take_the_old_ones()
    {
        await using UndoCluster etcd = await UndoCluster.StartAsync();
        long good = await etcd.PutAsync("/p/a=1", "/p/b=2");
        await etcd.Client.DeleteAsync(KeyRange.Prefix("/p/"));
        await etcd.PutAsync("/p/y=1", "/p/z=2");
        await etcd.Client.SetLimitAsync(LimitKind.Keys, "/p/", 2);
        await etcd.OutputAsync("undo", "/p/", $"--revision={good}", "--yes");
        Assert.Equal("/p/a=1 /p/b=2", await etcd.StateAsync());
    }

    /// <summary>Values of just over half a page take twice their size, and large ones hardly more than it.</summary>
    [Theory]
    [InlineData(50, 100_000, 8_000_000, false)]
    [InlineData(50, 100_000, 12_000_000, true)]
    [InlineData(1250, 2050, 9_700_000, false)]
    public async Task Undo_writes_nothing_if_the_keys_would_exceed_the_quota(int count, int size, int quota, bool fits)
    {
        await using UndoCluster etcd = await UndoCluster.StartAsync(("quota-backend-bytes", $"{quota}"));
        long good = await etcd.PutManyAsync(count, new string('v', size));
        await etcd.Client.DeleteAsync(KeyRange.Prefix("/p/"));
        await Eventually.HoldsAsync(async () => (await etcd.Client.GetStatusAsync()).DatabaseSize > 5e6, () => "no commit");
        (int code, _, string error) = await etcd.RunAsync("undo", "/p/", $"--revision={good}", "--yes");
        Assert.Equal((fits ? 0 : 1, fits), (code, (await etcd.StateAsync()).Length > 0));
        Assert.Equal(!fits, error.Contains("--quota-backend-bytes", StringComparison.Ordinal));
    }

    /// <summary>A small and a large value share a leaf that just exceeds one page.</summary>
    [Fact]
    public async Task The_space_of_values_of_unequal_sizes_is_not_underestimated()
    {
        await using UndoCluster etcd = await UndoCluster.StartAsync(("quota-backend-bytes", "1800000"));
        long good = await etcd.PutAsync(
            [.. Enumerable.Range(0, 240).Select(number => $"/p/{number:D3}={new string('v', number % 2 == 0 ? 100 : 3990)}")]);
        await etcd.Client.DeleteAsync(KeyRange.Prefix("/p/"));
        await Eventually.HoldsAsync(async () => (await etcd.Client.GetStatusAsync()).DatabaseSizeInUse > 9e5, () => "no commit");
        (_, _, string error) = await etcd.RunAsync("undo", "/p/", $"--revision={good}", "--yes");
        Assert.Contains("--quota-backend-bytes", error, StringComparison.Ordinal);
        Assert.Equal("", await etcd.StateAsync());
    }
}
