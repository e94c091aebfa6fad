global using Quorate.Client;
global using Quorate.Testing;
global using Xunit;
