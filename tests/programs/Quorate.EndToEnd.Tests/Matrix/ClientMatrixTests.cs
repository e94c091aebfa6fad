using Quorate.EndToEnd.Tests.Hosts;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Matrix;

/// <summary>
/// Other people's clients, on each route, through each event. QUORATE_MATRIX=full runs all of it beside Go etcd; the default is
/// a slice on Quorate alone. QUORATE_EVENTS, QUORATE_CLIENTS and QUORATE_ROUTES select by comma-separated names, or "all".
/// </summary>
[Interop]
[Collection(typeof(RunsAlone))]
public sealed class ClientMatrixTests
{
    /// <summary>An event is repeated for the cells that look worse than on Go etcd.</summary>
    private static int MaxRounds => int.Parse(Environment.GetEnvironmentVariable("QUORATE_ROUNDS") ?? "5");

    private static bool IsFull => Environment.GetEnvironmentVariable("QUORATE_MATRIX") == "full";

    [Fact]
    public async Task Clients_do_not_notice_maintenance()
    {
        string[] events = Select("QUORATE_EVENTS", [.. ClusterEvent.All.Select(each => each.Name), RenewalEvent.Name],
            slice: "auth-enable,restart,removal,join,drain");
        if (events is not [RenewalEvent.Name])
        {
            await RunOnBedsAsync([.. events.Except([RenewalEvent.Name])]);
        }

        if (events.Contains(RenewalEvent.Name))
        {
            await using var renewal = new RenewalEvent();
            await renewal.RunAsync();
        }
    }

    private static async Task RunOnBedsAsync(string[] events)
    {
        string[] clients = Select("QUORATE_CLIENTS", [.. Application.Clients, .. RealProgram.Names],
            slice: "go,quorate,java,python");
        string[] routes = Select("QUORATE_ROUTES", Application.Routes, slice: "direct");

        Directory.Delete(Results.Folder, recursive: true);
        await using var ours = new Site(await TestBed.CreateAsync(), Programs.Etcd);
        bool needsGo = IsFull || ClusterEvent.All.Any(each => each.HasGoVoters && events.Contains(each.Name));
        await using Site? go = needsGo ? new Site(await TestBed.CreateAsync(), GoEtcd.Newest.Etcd) : null;
        Site[] sites = go is null ? [ours] : [ours, go];
        await Task.WhenAll(sites.Select(site => site.StartAsync()));

        List<Cell> all = [];
        foreach (ClusterEvent @event in events.Select(name => ClusterEvent.All.Single(each => each.Name == name)))
        {
            Cell[] cells =
                [.. from route in routes from client in clients.Except(@event.Without) select new Cell(@event, client, route)];
            all.AddRange(cells);
            for (int round = 1; round <= MaxRounds && cells.Length > 0; round++)
            {
                TestContext.Current.TestOutputHelper!.WriteLine($"{DateTime.UtcNow:HH:mm:ss} {@event.Name}, round {round}");
                await Task.WhenAll(sites.Where(site => @event.HasGoVoters ? site == go : IsFull || site == ours)
                    .Select(site => site.RunAsync(@event, cells)));
                Results.Write(all, clients);
                cells = [.. cells.Where(cell => cell.IsWorse && !cell.BreaksPromise)];
            }
        }

        Assert.False(all.Any(cell => cell.HasFailed),
            $"{string.Concat(all.Where(cell => cell.HasFailed).Select(cell => cell.Evidence))}The logs are in {Results.Folder}.");
    }

    private static string[] Select(string variable, string[] known, string slice)
    {
        string names = Environment.GetEnvironmentVariable(variable) ?? (IsFull ? "all" : slice);
        string[] selected = names == "all" ? known : [.. names.Split(',').Distinct()];
        Assert.True(selected.All(known.Contains), $"{variable} takes any of {string.Join(',', known)}");
        return selected;
    }
}
