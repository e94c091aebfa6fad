namespace Quorate.EndToEnd.Tests.Stress;

/// <summary>One fault and what it works with.</summary>
/// <param name="Leader">The member that leads when the fault begins.</param>
/// <param name="Report">Adds a line to the run's journal.</param>
internal sealed record Trial(Deployment Deployment, Jobs Jobs, RecordedLoad Load, Random Random, Endpoint Leader, Service Victim,
    Action<string> Report)
{
    /// <summary>The victim if it is a member, and otherwise the leader.</summary>
    public Endpoint Member => Deployment.Members.Find(member => member.Service == Victim) ?? Leader;

    /// <summary>A member that is not the victim.</summary>
    public Endpoint Bystander => Deployment.Members.First(member => member.Service != Victim);

    public Service[] Followers => [.. Deployment.Members.Where(member => member != Leader).Select(member => member.Service)];

    /// <summary>Null for the backup.</summary>
    public Endpoint? VictimEndpoint => Deployment.Endpoints.Find(endpoint => endpoint.Service == Victim);

    public Verdicts Verdicts => new(Deployment);

    /// <summary>Draws a parameter of the fault, and reports it.</summary>
    public T Choose<T>(string name, params T[] choices)
    {
        T chosen = choices[Random.Next(choices.Length)];
        Report($"{name}: {chosen}");
        return chosen;
    }

    /// <summary>Gives the victim a new process, with the same role in the cluster.</summary>
    public async Task RenewVictimAsync(int heap = Service.UsualHeap)
    {
        await Deployment.MakeLeaderAsync(Leader.Service == Victim ? Bystander : Leader);
        await Victim.RestartAsync(heap);
        await Deployment.ServingAsync();
        await Deployment.MakeLeaderAsync(Leader);
    }
}
