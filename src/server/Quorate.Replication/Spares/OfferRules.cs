using Quorate.Protocol.Verdicts;

namespace Quorate.Replication.Spares;

/// <summary>What the leader does about the offer of a spare.</summary>
internal enum OfferStep
{
    Refuse,

    /// <summary>The spare is idle and has only asked whether there may be a seat. It must offer itself again.</summary>
    Invite,
    AddLearner,
    PromoteLearner,
    RemoveLearner,
}

/// <summary>Chooses the step for an offer that was made for the current members. It is a pure function.</summary>
internal static class OfferRules
{
    /// <param name="isSeatFree">Whether the spare may take a seat now, with its learner if it has one.</param>
    /// <param name="fitsOtherSeat">Whether it could take the seat of a running voter with a new learner.</param>
    public static OfferStep Decide(SpareOfferRequest offer, bool isSeatFree, bool fitsOtherSeat) => offer switch
    {
        { LearnerId: 0 } when !isSeatFree => OfferStep.Refuse,

        // A learner without a seat stays, unless the spare withdraws or fits another seat. A learner's id encodes the voter that
        // it succeeds, so the spare must join again with an id for that seat.
        { Withdraws: false } when !isSeatFree && !fitsOtherSeat => OfferStep.Refuse,
        { IdleVotersDigest: not 0 } => OfferStep.Invite,
        { LearnerId: 0 } => OfferStep.AddLearner,
        _ when isSeatFree => OfferStep.PromoteLearner,
        _ => OfferStep.RemoveLearner,
    };
}
