using Quorate.Etcdctl.Output;

namespace Quorate.Tools.Tests;

public sealed class PartialFileTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("quorate-partial-");

    private string Target => Path.Combine(_directory.FullName, "latest.db");

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public void A_run_that_overlaps_and_gives_up_does_not_spoil_the_file_of_another()
    {
        using var first = new PartialFile(Target);
        first.Stream.Write("who"u8);
        first.Stream.Flush();
        using (var second = new PartialFile(Target))
        {
            second.Stream.Write("x"u8);
        }

        first.Stream.Write("le"u8);
        first.Commit();

        Assert.Equal("whole", File.ReadAllText(Target));
        Assert.Single(_directory.GetFiles());
    }

    [Fact]
    public void A_run_deletes_only_what_killed_runs_for_the_same_path_have_left()
    {
        string[] kept = ["latest.db.2.0123abcd.part", "latest.db.mine.part", "other.db.0123abcd.part"];
        Array.ForEach([.. kept, "latest.db.0123abcd.part"],
            name => File.WriteAllText(Path.Combine(_directory.FullName, name), ""));

        new PartialFile(Target).Dispose();

        Assert.Equal(kept, _directory.GetFiles().Select(file => file.Name).Order(StringComparer.Ordinal));
    }
}
