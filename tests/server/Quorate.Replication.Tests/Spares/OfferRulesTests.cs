using Quorate.Protocol.Verdicts;
using Quorate.Replication.Spares;

namespace Quorate.Replication.Tests.Spares;

public sealed class OfferRulesTests
{
    /// <summary>A null stands for both values, so the rows cover every case.</summary>
    [Theory]
    [InlineData(false, false, null, null, "Refuse", "Refuse")]
    [InlineData(false, true, null, null, "AddLearner", "Invite")]
    [InlineData(true, true, null, null, "PromoteLearner", "Invite")]
    [InlineData(true, false, false, false, "Refuse", "Refuse")]
    [InlineData(true, false, true, null, "RemoveLearner", "Invite")]
    [InlineData(true, false, false, true, "RemoveLearner", "Invite")]
    public void An_offer_leads_to_one_step_and_that_of_an_idle_spare_to_no_change(bool hasLearner, bool isSeatFree,
        bool? withdraws, bool? fitsOtherSeat, string step, string stepIfIdle)
    {
        foreach (bool withdrawal in ValuesOf(withdraws))
        {
            foreach (bool fits in ValuesOf(fitsOtherSeat))
            {
                var offer = new SpareOfferRequest { LearnerId = hasLearner ? 7UL : 0, Withdraws = withdrawal };
                Assert.Equal(step, $"{OfferRules.Decide(offer, isSeatFree, fits)}");
                offer.IdleVotersDigest = 1;
                Assert.Equal(stepIfIdle, $"{OfferRules.Decide(offer, isSeatFree, fits)}");
            }
        }
    }

    private static bool[] ValuesOf(bool? given) => given is { } value ? [value] : [false, true];
}
