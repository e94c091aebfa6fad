using Quorate.Backup.Capture;

namespace Quorate.Backup.Tests.Backups;

/// <summary>The backup finds the end of its series compacted, and must tell a compaction from a recovery.</summary>
public sealed class LineageGuardTests
{
    /// <summary>A forced start keeps the revision and the term, so nothing but the lineage shows it.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_gap_is_unexpected_only_if_the_lineage_has_changed(bool forces)
    {
        await using var member = await BackedUpMember.StartAsync();
        await member.StartBackupAsync();
        await member.StopBackupAsync();

        await member.ReplaceClusterAsync(member.DataDirectory, forces);
        await BackUpAfterGapAsync(member);

        Assert.Equal(2, member.Catalog.Histories.Count);
        Assert.Equal(forces, member.Verify().Faults.Contains("the cluster has a new lineage", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_lossless_forced_start_continues_the_series_and_does_not_make_a_later_gap_unexpected()
    {
        await using var member = await BackedUpMember.StartAsync();
        await member.StartBackupAsync();
        await member.StopBackupAsync();

        await member.ReplaceClusterAsync(member.DataDirectory, forces: true);
        await member.StartBackupAsync();
        await member.StopBackupAsync();
        Assert.Single(member.Catalog.Histories);

        await BackUpAfterGapAsync(member);
        Assert.Equal((2, ""), (member.Catalog.Histories.Count, member.Verify().Faults));
    }

    [Fact]
    public async Task A_series_without_a_lineage_takes_a_gap_for_a_compaction()
    {
        await using var member = await BackedUpMember.StartAsync();
        member.LoadRecorded("FirstRelease");
        await member.ReplaceClusterAsync(member.Restore(new(), isExact: true).Directory);

        await BackUpAfterGapAsync(member);

        Assert.Equal((2, ""), (member.Catalog.Histories.Count, member.Verify().Faults));
    }

    [Theory]
    [InlineData(6_377_272_399_001, 739_400, true)]
    [InlineData(6_377_272_399_001, 50, false)]
    [InlineData(2, 739_400, false)]
    public void Without_a_lineage_the_term_shows_a_second_restore(long term, long rise, bool isUnexpected) =>
        Assert.Equal(isUnexpected, SeriesResumeDecision.JudgeGap(new() { Revision = term, Term = (ulong)term },
            new() { Revision = term + rise, RaftTerm = (ulong)(term + rise) }, lineage: 0).IsUnexpected);

    private static async Task BackUpAfterGapAsync(BackedUpMember member)
    {
        await member.Client.PutAsync("key", "missed");
        await member.Client.CompactAsync(await member.Client.PutAsync("key", "latest"));
        await member.StartBackupAsync();
        await member.StopBackupAsync();
    }
}
