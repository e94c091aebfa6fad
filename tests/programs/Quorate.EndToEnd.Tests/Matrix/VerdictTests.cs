using Xunit.Sdk;

namespace Quorate.EndToEnd.Tests.Matrix;

/// <summary>The checker of the client matrix, on invented histories.</summary>
public sealed class VerdictTests
{
    [Theory]
    [InlineData("locked,put 5,get 5,event 0 7,event 1 9,event 0 8,idle 3,idle 4,acquired,a line of a log", "0/0/0/0/0")]
    [InlineData("failed put: stopped,failed get: stopped,ended,ended,lost by expiry", "2/1/1/0/0")]
    [InlineData("event 0 7,event 0 9", "0/1/0/0/0 silently")]
    [InlineData("event 0 7,event 0 7", "0/1/0/0/0 silently")]
    [InlineData("idle 3,idle stopped compacted,idle 7,wait stopped compacted", "0/0/0/1/1")]
    [InlineData("idle 3,idle 7", "0/0/0/1/0 silently")]
    public void A_history_shows_its_harm(string lines, string harm) => Assert.Equal(harm, $"{HarmOf(lines)}");

    [Fact]
    public void A_stale_read_fails_at_once() => Assert.Throws<TrueException>(() => HarmOf("put 5,get 4"));

    [Theory]
    [InlineData("drain", "go", "failed;;", "failed;failed;failed", true)]
    [InlineData("drain", "java", "ended", "ended", true)]
    [InlineData("killed-leader", "go", "failed", "", false)]
    [InlineData("killed-leader", "go", "failed,failed", "", true)]
    [InlineData("drain", "node", "lost;lost;", ";;", true)]
    [InlineData("drain", "node", "lost;", ";", false)]
    [InlineData("drain", "node", "lost;lost", ";lost", false)]
    [InlineData("restart", "go", "idle stopped,wait stopped", "idle stopped,wait stopped", false)]
    [InlineData("restart", "go", "idle stopped", "", true)]
    [InlineData("restart", "quorate", "wait stopped", "wait stopped", true)]
    [InlineData("join", "go", "wait stopped", "wait stopped", true)]
    [InlineData("recover", "quorate", "ended,failed,failed", "ended", false)]
    [InlineData("recover", "quorate", "event 0 1,event 0 3", "event 0 1,event 0 3", true)]
    [InlineData("recover", "node", "event 0 1,event 0 3", "ended", true)]
    [InlineData("restart", "traefik", "failed,ended its service", "failed", true)]
    public void Only_harm_beyond_the_promises_can_be_excused(string name, string client, string ours, string go, bool fails)
    {
        var cell = new Cell(ClusterEvent.All.Single(each => each.Name == name), client, "direct");
        cell.OnQuorate.AddRange(ours.Split(';').Select(HarmOf));
        cell.OnGo.AddRange(go.Split(';').Select(HarmOf));
        Assert.Equal(fails, cell.HasFailed);
    }

    private static Harm HarmOf(string lines)
    {
        var history = new History();
        Array.ForEach(lines.Split(','), history.Add);
        return history.TakeHarm();
    }
}
