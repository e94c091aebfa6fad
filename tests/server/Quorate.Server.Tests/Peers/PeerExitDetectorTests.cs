using Quorate.Server.Peers;

namespace Quorate.Server.Tests.Peers;

public sealed class PeerExitDetectorTests
{
    /// <param name="events">
    /// The sequence of events: "+" opens a stream to the peer, and "-" closes one. The peer has two URLs, and "a" or "b" means
    /// that the first or the second URL refuses a connection.
    /// </param>
    /// <param name="reports">How often the peer is reported as stopped.</param>
    [Theory]
    [InlineData("+-ab", 1)]
    [InlineData("+-abab", 1)]
    [InlineData("+-ab+-ba", 2)]
    [InlineData("ab", 0)]
    [InlineData("++-ab", 0)]
    [InlineData("+-bb+-b", 0)]
    [InlineData("+-b+-a", 0)]
    public void A_peer_counts_as_stopped_once_it_has_no_open_streams_and_all_its_URLs_refuse_connections(
        string events, int reports)
    {
        var evidence = new PeerExitDetector();
        int count = 0;
        foreach (char next in events)
        {
            switch (next)
            {
                case '+':
                    evidence.StreamOpened();
                    break;
                case '-':
                    evidence.StreamClosed();
                    break;
                default:
                    count += evidence.Refused($"{next}", ["a", "b"]) ? 1 : 0;
                    break;
            }
        }

        Assert.Equal(reports, count);
    }
}
