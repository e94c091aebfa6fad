namespace Quorate.Repository.Tests;

public sealed class UnobservedTaskTests
{
    private static readonly string[] s_supervised =
        ["src/server/", "src/common/Quorate.Diagnostics/", "src/programs/etcd/", "src/programs/etcdutl/"];

    private static readonly string[] s_exceptions =
    [
        "/Supervisor.cs",

        // A restore closes the files that it has read ahead and no longer needs.
        "/BackupSeries.cs",
    ];

    [Fact]
    public void Each_task_of_the_member_the_proxy_and_the_backup_is_awaited_or_supervised() =>
        Assert.Equal("", string.Join('\n', Checkout.Sources
            .Where(file => s_supervised.Any(folder => file.Path.StartsWith(folder, StringComparison.Ordinal))
                && !s_exceptions.Any(name => file.Path.EndsWith(name, StringComparison.Ordinal)))
            .SelectMany(UnobservedTasks.Find)));

    [Theory]
    [InlineData("void A() { _ = RunAsync(); }", 1)]
    [InlineData("void A() { other?.RunAsync(); }", 1)]
    [InlineData("void A() => Task.Run(B);", 1)]
    [InlineData("void A() => Post(() => _ = isDue ? RunAsync() : null);", 1)]
    [InlineData("async void A() { await RunAsync(); }", 1)]
    [InlineData("void A() { if (_run.IsCompleted) _run = RunAsync(); }", 1)]
    [InlineData("void A() { _run = RunAsync(); supervisor.Observe(name, _run); }", 0)]
    [InlineData("async Task A() { _run = RunAsync(); await _run.ConfigureAwait(false); }", 0)]
    [InlineData("void A() => supervisor.Run(name, RunAsync, stop);", 0)]
    public void The_check_reports_a_task_that_nobody_observes(string method, int count) =>
        Assert.Equal(count, UnobservedTasks.Find(new("p/A.cs", $"class C {{ {method} }}")).Count());
}
