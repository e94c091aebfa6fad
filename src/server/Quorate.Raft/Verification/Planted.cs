using System.Diagnostics.CodeAnalysis;

namespace Quorate.Raft.Verification;

/// <summary>
/// Bugs that the simulator enables on purpose, to prove that it detects them. tests/server/Quorate.Simulation/Bugs describes
/// each one. They can be enabled only through the .NET runtime configuration of a process, not by a flag, an environment variable
/// or a file. Published programs are compiled without them.
/// </summary>
internal static class Planted
{
    private static Bug s_planted;

    [FeatureSwitchDefinition("Quorate.PlantedBugs")]
    private static bool IsPossible { get; } = AppContext.TryGetSwitch("Quorate.PlantedBugs", out bool isPossible) && isPossible;

    /// <summary>Whether the given bug is enabled, so that the caller must misbehave.</summary>
    public static bool IsPlanted(Bug bug) => IsPossible && s_planted == bug;

    /// <summary>Enables one bug and disables the one that was enabled before.</summary>
    public static void Plant(Bug bug) =>
        s_planted = IsPossible ? bug : throw new InvalidOperationException("no bug can be planted into this program");

    internal enum Bug
    {
        None,

        // Elections
        VoteIsForgottenAtRestart,
        VoteIsNotWritten,
        VotesWithoutLookingAtLogs,
        LearnersRefuseVotes,
        CampaignsWithUnappliedChange,
        TransfersWithUnappliedChange,
        CampaignsWithPendingSnapshot,
        PreVoteIsGrantedInOwnTerm,
        PreVotesOfLowerTermsAreIgnored,
        HigherTermIsNotTold,
        LeaderNeedsNoQuorum,
        NewMemberCountsAsSilent,
        StartIsTooHasty,
        ElectionsIgnoreSlowDisks,
        OneStallStretchesElections,
        HandsOverToSlowDisks,
        StuckLeaderStays,
        EmptyMemberTrustsSilence,
        LostEntriesAreForgotten,
        HistoriesAreNotCompared,
        StoppedLeaderNeedsNoMajority,

        // Replication
        CommitsOlderTerms,
        OwnCopyCountsAtOnce,
        LearnersCount,
        RemovedLeaderCounts,
        MatchingTailIsCut,
        WholeLogIsAcknowledged,
        HeartbeatCommitsAnything,
        StaysInProbe,
        FullWindowNeverDrains,
        NextFallsToMatch,
        SnapshotReplacesNewerState,
        LogWaitsForSnapshots,
        LateAnswerOfDiskCounts,
        ProposalTermIsIgnored,
        RepeatsUnboundProposals,
        RepeatsAfterSnapshot,

        // Configuration
        ChangeCountsAtAppend,
        SecondChangeIsTaken,
        ChangesAreCheckedBeforeTheyWait,
        JointStateIsLeftTwice,
        PromotionIsNotStored,
        PromotesWhoNeverStarted,
        PromotesDeadLearner,
        StrangerRemovesMember,
        RemovedMemberStays,
        RemovedMemberLeavesAtOnce,
        LeaderWritesBehindItsRemoval,
        RemovalIsToldEarly,

        // Reads
        ReadsWithoutQuorum,
        ReadsBeforeFirstCommit,
        AnyEchoConfirmsReads,
        LastMemberReadsTooEarly,
        ReadsMissWhatIsBeingCommitted,

        // Disk
        AnswersBeforeSync,
        CommitIndexFollowsEntries,
        TornLogIsRefused,
        LastBatchIsTrusted,
        LastCommitIsTrusted,
        ReceivedDatabaseGoesTooEarly,
        IndexIsCommittedApart,
        IndexOfSnapshotIsForgotten,
        IndexStaysWithoutKeys,
        StoredIndexOutlivesCompaction,
        PagesAreReusedTooEarly,
        MetaIsWrittenBeforePages,

        // State machine
        AuthIsNotReloaded,
        ProposerIgnoresOldPatches,
        TransactionsStopHalfway,
        RevisionFallsAfterCompaction,
        CompactionTakesItsTombstone,
        SlowWatchersMissEvents,
        ProgressRunsAhead,
        WatchersMissSnapshots,
        FutureWatchersHearThePast,
        WatchGapAtCatchUp,
        DeposedLeaderEndsLeases,
        DeposedLeaderRenewsLeases,
        RenewalsWaitForApplier,
        FailoverIgnoresGoRenewals,
        RefusedChangeRestartsLeases,
        CheckpointUndoesRenewal,
        NegativeLeasesStay,

        // Outside the program: the simulator itself implements these
        DisksLieAboutSync,
        ReadsAreStale,
        TakesMessagesOfOthers,
    }
}
