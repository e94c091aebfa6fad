using Microsoft.Win32.SafeHandles;
using Quorate.Diagnostics.Metrics;

namespace Quorate.Server.Tests.Operations;

/// <summary>Runs alone, because other tests open and close files in the same process.</summary>
[Collection(nameof(LinuxDescriptorCountTests))]
[CollectionDefinition(nameof(LinuxDescriptorCountTests), DisableParallelization = true)]
[LinuxOnly]
public sealed class LinuxDescriptorCountTests
{
    private const int Files = 500;

    /// <summary>
    /// The runtime or a finalizer can still open or close a file meanwhile, so a wrong result is measured again. A mistake in
    /// the counting shows every time.
    /// </summary>
    [Fact]
    public Task Both_ways_of_counting_agree_and_rise_by_the_number_of_opened_files()
    {
        (long Read, long Listed) before = default;
        (long Read, long Listed) after = default;
        return Eventually.HoldsAsync(() =>
            {
                before = Count();
                List<SafeFileHandle> open = [.. Enumerable.Range(0, Files).Select(_ => File.OpenHandle("/dev/null"))];
                after = Count();
                open.ForEach(handle => handle.Dispose());

                // A thread that waits in open(), as the runtime's does for a debugger, has a descriptor that no listing shows.
                return after == (before.Read + Files, before.Listed + Files) && after.Read - after.Listed is 0 or 1;
            },
            () => $"the counts were {before} before {Files} files were opened, and {after} afterwards");
    }

    private static (long Read, long Listed) Count() => (LinuxDescriptorCount.Read(), LinuxDescriptorCount.List());
}
