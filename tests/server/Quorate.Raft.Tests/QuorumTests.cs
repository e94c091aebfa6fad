using Quorate.Raft.Quorum;

namespace Quorate.Raft.Tests;

/// <summary>
/// Tests how a quorum determines the commit index and the result of an election. These are the test cases with one set of voters
/// in spec 08 §19.1 and §19.2.
/// </summary>
public sealed class QuorumTests
{
    [Theory]
    [InlineData("", "", ulong.MaxValue)]
    [InlineData("1", "_", 0)]
    [InlineData("1", "12", 12)]
    [InlineData("1,2", "12,_", 0)]
    [InlineData("1,2", "12,5", 5)]
    [InlineData("1,2,3", "12,_,_", 0)]
    [InlineData("1,2,3", "12,5,_", 5)]
    [InlineData("1,2,3", "12,5,6", 6)]
    [InlineData("1,2,3", "12,5,4", 5)]
    [InlineData("1,2,3", "5,5,12", 5)]
    [InlineData("1,2,3", "100,101,103", 101)]
    [InlineData("1,2,3,4,5", "101,104,103,103,_", 103)]
    [InlineData("1,2,3,4,5", "101,102,103,103,_", 102)]
    public void A_quorum_commits_what_a_majority_has(string voters, string matches, ulong expected)
    {
        Dictionary<ulong, ulong> match = [];
        foreach ((string word, int i) in matches.Split(',').Select((word, i) => (word, i)))
        {
            if (ulong.TryParse(word, out ulong index))
            {
                match[(ulong)i + 1] = index;
            }
        }

        Assert.Equal(expected, new MajorityConfig(Ids(voters)).CommittedIndex(id => match.GetValueOrDefault(id)));
    }

    [Theory]
    [InlineData("", "", VoteResult.Won)]
    [InlineData("1", "_", VoteResult.Pending)]
    [InlineData("1", "n", VoteResult.Lost)]
    [InlineData("1", "y", VoteResult.Won)]
    [InlineData("1,2", "n_", VoteResult.Lost)]
    [InlineData("1,2", "y_", VoteResult.Pending)]
    [InlineData("1,2", "yy", VoteResult.Won)]
    [InlineData("1,2,3", "n__", VoteResult.Pending)]
    [InlineData("1,2,3", "nn_", VoteResult.Lost)]
    [InlineData("1,2,3", "yn_", VoteResult.Pending)]
    [InlineData("1,2,3", "yyn", VoteResult.Won)]
    [InlineData("1,2,3,4,5,6,7", "yyny___", VoteResult.Pending)]
    [InlineData("1,2,3,4,5,6,7", "yyny_ny", VoteResult.Won)]
    [InlineData("1,2,3,4,5,6,7", "yynynnn", VoteResult.Lost)]
    internal void A_quorum_elects_only_with_a_majority(string voters, string answers, VoteResult expected)
    {
        Dictionary<ulong, bool> votes = [];
        for (int i = 0; i < answers.Length; i++)
        {
            if (answers[i] != '_')
            {
                votes[(ulong)i + 1] = answers[i] == 'y';
            }
        }

        Assert.Equal(expected, new MajorityConfig(Ids(voters)).Vote(votes));
    }

    [Fact]
    public void The_commit_index_matches_a_brute_force_calculation_for_random_voter_sets()
    {
        var random = new Random(1);
        for (int i = 0; i < 100_000; i++)
        {
            ulong[] voters = RandomIds(random);
            ulong[] match = [.. Enumerable.Range(0, 11).Select(_ => (ulong)random.Next(6))];
            ulong expected = 6;
            while (expected > 0 && voters.Count(id => match[id] >= expected) <= voters.Length / 2)
            {
                expected--;
            }

            Assert.Equal(expected, new MajorityConfig(voters).CommittedIndex(id => match[id]));
        }
    }

    private static ulong[] RandomIds(Random random) =>
        [.. Enumerable.Range(0, random.Next(1, 8)).Select(_ => (ulong)random.Next(11)).Distinct()];

    private static IEnumerable<ulong> Ids(string text) => text.Length == 0 ? [] : text.Split(',').Select(ulong.Parse);
}
