namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>A cache of connections, one for each member.</summary>
public sealed class Connections : IDisposable
{
    private readonly Dictionary<ClusterMember, Connection> _byMember = [];

    public Connection To(ClusterMember member)
    {
        if (!_byMember.TryGetValue(member, out Connection? connection))
        {
            _byMember[member] = connection = new Connection(member);
        }

        return connection;
    }

    public void Dispose()
    {
        foreach (Connection connection in _byMember.Values)
        {
            connection.Dispose();
        }
    }
}
