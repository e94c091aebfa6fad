using System.Net.Sockets;

namespace Quorate.Bench.Kubernetes;

/// <summary>The rows with the load of a Kubernetes cluster.</summary>
public static class KubernetesRows
{
    /// <summary>From here on, users notice: an API server gives up a lease renewal soon after.</summary>
    private const double MostMilliseconds = 100;

    private const int FewNodes = 2000;

    /// <param name="nodes">0 to find the largest number that fits.</param>
    public static Row[] For(int nodes) =>
    [
        new("kubernetes", Group.Own, (server, duration) => nodes > 0 ? Run(server, nodes, duration) : Search(server, duration)),
        new("kubernetes-kinds", Group.Own, (server, duration) => EachKind(server, nodes > 0 ? nodes : FewNodes, duration)),
    ];

    /// <summary>Returns no figures if the server stops answering.</summary>
    private static Figure[] Run(ServerUnderTest server, int nodes, TimeSpan duration)
    {
        try
        {
            return new KubernetesLoad(server, nodes).Run(duration);
        }
        catch (Exception error) when (error.GetBaseException() is IOException or SocketException)
        {
            Console.Error.WriteLine($"{nodes} nodes: {error.GetBaseException().Message}");
            return [];
        }
    }

    /// <summary>Doubles the number of nodes until requests are late or fail, then halves the gap twice.</summary>
    private static Figure[] Search(ServerUnderTest server, TimeSpan duration)
    {
        Figure[] best = [];
        int fits = 0, fails = 0;
        for (int refinements = 0; refinements <= 2; refinements += fails > 0 ? 1 : 0)
        {
            int count = fails > 0 ? (fits + fails) / 2 : Math.Max(2 * fits, FewNodes);
            server.Reset();
            Figure[] figures = Run(server, count, duration);
            double slowest = figures.Where(figure => figure.Name.EndsWith("p99 ms", StringComparison.Ordinal)
                && figure.Name != "List p99 ms").Select(figure => figure.Value).DefaultIfEmpty(double.PositiveInfinity).Max();
            Console.Error.WriteLine($"{count} nodes: p99 of writes up to {slowest:F0} ms");
            if (slowest <= MostMilliseconds && figures.Contains(new Figure("errors", 0)))
            {
                (fits, best) = (count, [new Figure("nodes that fit", count), .. figures]);
            }
            else
            {
                fails = count;
            }
        }

        return best;
    }

    /// <summary>Sends one kind of request after the other: in a mix, the cost of each cannot be told from outside.</summary>
    private static Figure[] EachKind(ServerUnderTest server, int nodes, TimeSpan duration)
    {
        var load = new KubernetesLoad(server, nodes);
        return
        [
            .. Enum.GetValues<RequestKind>()
                .SelectMany(kind => Of(kind.ToString(), load.During(() => Thread.Sleep(duration), kind))),
            .. Of("List", load.ListAlone(duration)),
        ];

        static Figure[] Of(string kind, Figure[] figures)
        {
            double Value(string name) => figures.Single(figure => figure.Name == name).Value;
            return
            [
                .. figures.Where(figure => figure.Name.StartsWith(kind, StringComparison.Ordinal)),
                new($"{kind} CPU us", Value("CPU %") / 100 * 1e6 / Value($"{kind}/s")), new($"{kind} own MiB", Value("own MiB")),
            ];
        }
    }
}
