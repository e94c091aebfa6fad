using Microsoft.Win32.SafeHandles;
using Quorate.Diagnostics.Metrics;

namespace Quorate.Server.Tests.Operations;

[LinuxOnly]
public sealed class LinuxDescriptorCountTests
{
    /// <summary>Other tests open files in the same process, so there is no exact number to expect.</summary>
    [Fact]
    public void Both_ways_of_counting_include_the_open_files()
    {
        List<SafeFileHandle> open = [.. Enumerable.Range(0, 500).Select(_ => File.OpenHandle("/dev/null"))];
        long[] counts = [LinuxDescriptorCount.Read(), LinuxDescriptorCount.List()];
        open.ForEach(handle => handle.Dispose());

        Assert.All(counts, count => Assert.InRange(count, open.Count, (long)ProcessMetrics.FileLimit()));
    }
}
