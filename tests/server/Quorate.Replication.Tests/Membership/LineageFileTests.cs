using System.Text;
using Quorate.Replication.Membership;
using Quorate.Simulation.Disks;
using Quorate.Storage.Files;

namespace Quorate.Replication.Tests.Membership;

/// <summary>The constants are texts that earlier releases wrote. They must not follow the wording of today's errors.</summary>
public sealed class LineageFileTests
{
    private const string Replace = "run `etcdctl member remove 1f`, then move /v/old away, and start this member again: with "
        + "--join, an empty member adds itself";

    private const string SecondFounding = "the member at http://b:2380 knows a as a member that has run before, so /v/old was "
        + $"lost or replaced. To return to that cluster, at its endpoints {Replace}. To keep the new cluster instead, stop the "
        + "other members, and start this one once with --force-new-cluster";

    private const string LostEntries = "/v/old lacks entries that a has acknowledged, so its vote could lose writes. Put its "
        + $"newest directory back, or {Replace}. If the other members have no quorum, see `etcdutl recover --help`. If this is "
        + "the only copy left, start it once with --force-new-cluster";

    private const string UseNew = "start this member with /v/new (dataFolder in the Helm chart). To return to the old data on "
        + "purpose, stop all members, and copy it into a new directory with `etcdutl recover /v/old`";

    private const string Superseded = "the data directory /v/old was superseded by /v/new";
    private const string SecondCluster = "this member has bootstrapped a second cluster with the id of its original cluster";
    private const string ShortLog = "tocommit(9) is out of range [lastIndex(6)]. Was the raft log corrupted, truncated, or lost?";
    private const string WithChecksum = $"founded-0-1\n{UseNew}\n{Superseded}\n\ncrc32c 348521ff\n";

    private readonly IFileSystem _files = new SimulatedDisk(1).Mount();

    private LineageFile History => new(_files, "/member");

    [Theory]
    [InlineData($"founded-0-1\n{SecondFounding}\n", SecondFounding, null)] // 0.3.0
    [InlineData($"founded-0-1\n{SecondFounding}\n{SecondCluster}\n", SecondFounding, SecondCluster)] // 0.4.0
    [InlineData($"founded-0-1\n{LostEntries}\n{ShortLog}\n", LostEntries, ShortLog)] // 0.4.0
    [InlineData($"founded-0-1\n{UseNew}\n{Superseded}\n", UseNew, Superseded)] // 0.5.0
    [InlineData(WithChecksum, UseNew, Superseded)] // 0.6.0 to 0.11.0
    public void A_fence_of_an_earlier_release_is_read_whole(string text, string advice, string? error)
    {
        Store(text);

        Assert.False(History.IsDamaged);
        Assert.Equal(Lineage.Parse("founded-0-1"), History.Read());
        Assert.Equal((advice, error), History.ReadFence());
    }

    [Fact]
    public void A_fence_of_an_earlier_release_survives_any_damaged_byte() => AssertSurvivesDamage(WithChecksum);

    [Fact]
    public void A_fence_survives_any_damaged_byte_whatever_its_words_are()
    {
        History.Write(Lineage.Parse("founded-0-1"), "a remedy", "an error");

        Assert.Equal(("a remedy", "an error"), History.ReadFence());
        AssertSurvivesDamage(Load());
    }

    [Fact]
    public void A_fence_survives_the_loss_of_either_end_whatever_its_words_are()
    {
        History.Write(Lineage.Parse("founded-0-1"), "a remedy", "an error");
        string text = Load();
        int checksum = text.IndexOf("crc32c", StringComparison.Ordinal);
        for (int cut = text.IndexOf("a remedy", StringComparison.Ordinal); cut <= checksum; cut++)
        {
            foreach (string rest in (string[])[text[..cut], text[cut..]])
            {
                Store(rest);
                Assert.Contains("history is damaged", History.ReadFence()?.Error, StringComparison.Ordinal);
            }
        }
    }

    /// <summary>
    /// Release 0.11.0 needs the checksum of the first four lines in the fifth, and ignores further lines. It takes any second
    /// line for the remedy of a fence, and the third one for its error.
    /// </summary>
    [Theory]
    [InlineData("", "", "restored-5-a\n\n\nb c\ncrc32c 1a8a18bf\n")]
    [InlineData("the remedy", "the error", "restored-5-a\n[fenced] the remedy\nthe error\nb c\ncrc32c bf354f9e\n[fenced]\n")]
    public void The_file_has_the_form_that_the_previous_release_reads(string advice, string error, string text)
    {
        History.Write(Lineage.Parse("restored-5-a", "b c"), advice, error);

        Assert.Equal(text, Load());
        Assert.Equal([11UL, 12UL], History.Read()!.Ancestors);
        Assert.Equal(advice, History.ReadFence()?.Advice ?? "");
    }

    private void AssertSurvivesDamage(string text)
    {
        for (int index = 0; index < text.Length; index++)
        {
            Store($"{text[..index]}#{text[(index + 1)..]}");
            Assert.True(History.ReadFence() is not null, $"byte {index}");
        }
    }

    private void Store(string text)
    {
        _files.CreateDurableDirectory("/member");
        using IFile file = _files.Open("/member/history", OpenMode.Create);
        file.SetLength(0);
        file.Write(0, Encoding.UTF8.GetBytes(text));
    }

    private string Load()
    {
        using IFile file = _files.Open("/member/history", OpenMode.Read);
        var content = new byte[file.Length];
        return Encoding.UTF8.GetString(content, 0, file.Read(0, content));
    }
}
