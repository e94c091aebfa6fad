using Google.Protobuf;
using Quorate.Protocol;

namespace Quorate.Bench.Tenants;

/// <summary>A user who is logged in at the leader, and owns the keys that begin with its name and a slash.</summary>
public sealed record Tenant(string Name, string Address, string Token)
{
    public ByteString Prefix => Key("");

    public static Tenant LogIn(ServerUnderTest server, string name)
    {
        var login = new AuthenticateRequest { Name = name, Password = Users.Password };
        byte[] answer = server.Ask(Requests.Auth + "Authenticate", login);
        return new Tenant(name, server.Addresses[0], AuthenticateResponse.Parser.ParseFrom(answer).Token);
    }

    public ByteString Key(string name) => ByteString.CopyFromUtf8($"{Name}/{name}");

    public PutRequest Put(string name, int size) => new() { Key = Key(name), Value = ByteString.CopyFrom(new byte[size]) };

    public RangeRequest List() => new() { Key = Prefix, RangeEnd = Requests.EndOf(Prefix) };

    /// <summary>Opens a connection that gives up after 15 s of silence.</summary>
    public LeanConnection Connect(string method) => new(Address, 2379, method, Token) { Patience = TimeSpan.FromSeconds(15) };
}
